import { markers } from '../text/frozen-texts.ts';

/**
 * A warning is a finding that has passed and still has a remedy. It needs no field of its own, so
 * workflows and clients of every release pass it on.
 */
export function isWarning({
  ok,
  remedy,
}: {
  readonly ok: boolean;
  readonly remedy: string;
}): boolean {
  return ok && remedy !== '';
}

/** Begins the text of a warning whose check could not be made. */
export const uncheckedPrefix = markers.unchecked;

interface Measured {
  readonly ok: boolean;
  readonly measured: string;
}

export function isUnchecked({ ok, measured }: Measured): boolean {
  return ok && measured.startsWith(uncheckedPrefix);
}

/** A check that could not be made has not passed. */
export function passedText(findings: readonly Measured[]): string {
  const unchecked = findings.filter(isUnchecked).length;
  const passed = findings.filter(({ ok }) => ok).length - unchecked;
  const rest = unchecked === 0 ? '' : `, ${unchecked} could not be made`;
  return `${passed} of ${findings.length} checks passed${rest}`;
}
