import { markers } from '../text/frozen-texts.ts';

export const checkStatuses = ['passed', 'warning', 'unchecked', 'failed'] as const;

export type CheckStatus = (typeof checkStatuses)[number];

/** What a program reads of a check. Agents and histories before 0.9.0 have neither field. */
export interface CheckCodes {
  /** The kind of check, such as `clock`, for one whose name is a text or includes its subject. */
  readonly id?: string;
  readonly status?: CheckStatus;
}

interface Measured extends CheckCodes {
  readonly ok: boolean;
  readonly measured?: string;
  readonly remedy?: string;
}

/** Begins the text of a warning whose check could not be made. */
export const uncheckedPrefix = markers.unchecked;

/** Returns the status of a check. One of an earlier release has it only in its texts. */
export function checkStatus({ status, ok, measured = '', remedy = '' }: Measured): CheckStatus {
  // An earlier workflow makes a warning of a failure by setting only `ok`.
  if (status !== undefined) return ok && status === 'failed' ? 'warning' : status;
  if (!ok) return 'failed';
  if (measured.startsWith(uncheckedPrefix)) return 'unchecked';
  return remedy === '' ? 'passed' : 'warning';
}

/** Whether it blocks nothing and still needs attention, as an unchecked one with a remedy does. */
export function isWarning(check: Measured): boolean {
  return check.ok && checkStatus(check) !== 'passed' && !isUncheckable(check);
}

/** Whether it can never be made, so that an operator has nothing to do about it (ROLL-2). */
export function isUncheckable(check: Measured): boolean {
  return isUnchecked(check) && check.remedy === '';
}

export function isUnchecked(check: Measured): boolean {
  return checkStatus(check) === 'unchecked';
}

/** Says how many checks have passed. A check that could not be made has not passed. */
export function passedText(findings: readonly Measured[]): string {
  const unchecked = findings.filter(isUnchecked).length;
  const passed = findings.filter(({ ok }) => ok).length - unchecked;
  const rest = unchecked === 0 ? '' : `, ${unchecked} could not be made`;
  return `${passed} of ${findings.length} checks passed${rest}`;
}
