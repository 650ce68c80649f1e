/** A storage host that is too old begins and cuts over nothing, and still rolls back (OPS-24). */
import { fail } from '../../../core/errors.ts';
import { previousRelease } from '../../../core/ids.ts';
import type { ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';
import type { StepBody } from '../../step-runner/step.ts';
import { hostStatus } from './storage-host-calls.ts';

/**
 * A storage host does not name its release, so the newest field of its protocol decides.
 * @throws `host.too-old`
 */
export function requireRelease({ pauses, refusal, withProcess }: ReplicaStatus): void {
  if (pauses === undefined && refusal === '' && !withProcess)
    throw fail('host.too-old', { oldest: previousRelease });
}

export function ifHostIsRecent(body: StepBody): StepBody {
  return async (step) => {
    if (step.guard.migration.direction === 'forward')
      requireRelease(await hostStatus(step.context, step.request.replica));
    return body(step);
  };
}
