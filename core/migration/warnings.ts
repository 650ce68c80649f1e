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
