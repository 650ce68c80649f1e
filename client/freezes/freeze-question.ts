/** The request for the store that reads nothing but freezes. It loads no other module. */
import type { RecallRequest } from '../../activities/contract.ts';
import type { FreezeScope } from '../../control/freezes/freeze-coverage.ts';

export function freezeQuestion(scope: FreezeScope): RecallRequest {
  return { subject: 'freeze', onlyHolds: true, freezesOf: scope };
}
