/** `doctor`'s checks of a machine's keys, and of whether it requires signed orders. */
import type { MachineAnswer } from '../../activities/contract.ts';
import {
  keyId,
  machineKeys,
  orderKeys,
  type TrustedKey,
} from '../../control/signing/key-directory.ts';
import { fail } from '../../core/errors.ts';
import type { CheckCodes } from '../../core/migration/warnings.ts';

interface SigningCheck extends CheckCodes {
  readonly check: string;
  readonly ok: boolean;
  readonly measured: string;
  readonly remedy: string;
}

/**
 * Checks a machine's keys, and whether it enforces signed orders.
 * @param keys those of the control plane; null if they are not known here
 */
export function signingChecks(
  host: string,
  { signing, needsKeys }: MachineAnswer,
  keys: readonly TrustedKey[] | null,
): SigningCheck[] {
  const check = `signed orders on ${host}`;
  if (needsKeys === true) {
    const { message: measured, definition } = fail('order.no-keys', { host });
    return [{ check, ok: false, status: 'failed', measured, remedy: definition.remedy }];
  }
  const enforcement: SigningCheck = {
    check,
    ok: true,
    ...(signing?.isEnforced === true
      ? { status: 'passed', measured: 'required', remedy: '' }
      : {
          status: 'warning',
          measured: 'not required, so anyone who can write to the namespace controls this machine',
          remedy: 'In production, enforce them (docs/operate/security.md).',
        }),
  };
  if (keys === null) return [enforcement];
  const isEnrolled = signing !== undefined && machineKeys(keys, host).includes(signing.key);
  const key = signing === undefined ? 'it has none' : keyId(signing.key);
  const enrolment: SigningCheck = {
    check: `key of ${host}`,
    ok: isEnrolled,
    status: isEnrolled ? 'passed' : 'failed',
    measured:
      isEnrolled || signing === undefined ? key : `${key} is revoked or not enrolled for it`,
    remedy: isEnrolled
      ? ''
      : `Run "quorumshift key enroll ${host} --out <dir>", and set "signing" in its agent’s configuration.`,
  };
  if (signing === undefined) return [enforcement, enrolment];
  const idsOf = (some: readonly string[]) => [...new Set(some)].map(keyId).toSorted().join(', ');
  const [there, here] = [idsOf(signing.orderKeys), idsOf(orderKeys(keys))];
  const trust: SigningCheck = {
    check: `keys that ${host} takes orders from`,
    ok: there === here,
    status: there === here ? 'passed' : 'failed',
    measured: there === here ? there : `${there || 'none'}, but here ${here || 'none'}`,
    remedy: there === here ? '' : 'Copy the file "trusted-keys" to its key directory.',
  };
  return [enforcement, enrolment, trust];
}
