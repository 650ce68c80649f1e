/** Finds the fields of the form that the server has refused. */
import type { Refusal } from '../api.ts';
import type { Draft } from './draft.ts';

export type RefusedFields = Partial<Record<keyof Draft, string>>;

/** Where each field is in the requests of draft.ts. */
const pointers: Partial<Record<keyof Draft, readonly string[]>> = {
  fleet: ['/fleet'],
  schedule: ['/schedule'],
  cron: ['/when'],
  timeZone: ['/timeZone', '/policy/windows/0/timeZone'],
  threshold: ['/policy/minReclaimable'],
  target: ['/target', '/policy/target'],
  soak: ['/policy/soakSeconds'],
  throttle: ['/policy/bytesPerSecond', '/policy/replica/bytesPerSecond'],
  waves: ['/policy/waves'],
  failureBudget: ['/policy/failureBudget'],
  atOnce: ['/policy/concurrency/clusters'],
  perMachine: ['/policy/concurrency/perMachine'],
  windowFrom: ['/policy/windows/0/from'],
  windowTo: ['/policy/windows/0/to'],
};

/** Null if the refusal concerns no field. */
export function refusedFields(refusal: Refusal, { change }: Draft): RefusedFields | null {
  const { code = '', details } = refusal.problem ?? {};
  // Only a target's problem is that of a member.
  const isOfMember = code === 'rollout.invalid' && details?.['subject']?.includes('/') === true;
  const found: RefusedFields = {
    ...(code.startsWith('uri.') && { target: refusal.message }),
    ...(isOfMember && { target: `for ${details['subject']}: ${details['reason']}` }),
  };
  for (const [key, places] of Object.entries(pointers)) {
    const problem = refusal.at(...places);
    if (problem !== null) found[key as keyof Draft] = problem;
  }
  // Only a new directory has that field.
  if (change !== 'move') delete found.target;
  return Object.keys(found).length === 0 ? null : found;
}
