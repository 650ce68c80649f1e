import type { StepRequest } from '../../../activities/contract.ts';

type Activity = (request: never) => Promise<unknown>;

/** Runs only the requested step, as an agent of 0.16.0 does, so a test can act before the next. */
export function singleStep(activity: Activity): Activity {
  return (request: StepRequest | undefined) => {
    if (request?.mayContinue === undefined) return activity(request as never);
    const { mayContinue: _ignored, ...alone } = request;
    return activity(alone as never);
  };
}
