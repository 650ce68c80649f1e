/** As much of `@temporalio/activity` as the agent uses. */

export interface ActivityContext {
  readonly info: { readonly attempt: number; readonly taskToken: Uint8Array };
  readonly cancellationSignal: AbortSignal;
  heartbeat(): void;
}

let starting: ActivityContext | null = null;

export const Context = {
  /** Only before the activity's first `await`. */
  current(): ActivityContext {
    if (starting === null) throw new Error('no activity is starting');
    return starting;
  },
};

export function startActivity<Result>(context: ActivityContext, start: () => Result): Result {
  starting = context;
  try {
    return start();
  } finally {
    starting = null;
  }
}
