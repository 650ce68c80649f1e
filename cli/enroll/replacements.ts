/**
 * Tells a machine that was replaced from one that autopilot has merely dropped, and that may return
 * (ENROLL-7). A new server joins before or after the old one leaves, and a timer may run at any
 * moment in between, so each run compares with the machines from before the replacement. Pure.
 */
import type {
  DepartedMachine,
  EnrollmentRecord,
} from '../../control/inventory/enrollment-record.ts';
import { machineKeys, type TrustedKey } from '../../control/signing/key-directory.ts';

/** A cluster that has stayed larger for this long has grown: its new servers replace nobody. */
const growthMs = 7 * 24 * 3_600_000;

export interface Sighting {
  readonly identity: string | null;
  /** The cluster's machines in the inventory, before and after this run. */
  readonly before: readonly string[];
  readonly after: readonly string[];
  /** The run has reached all of those. */
  readonly isWhole: boolean;
  readonly keys: readonly TrustedKey[];
  readonly nowMs: number;
}

export function recordAfter(last: EnrollmentRecord | null, seen: Sighting): EnrollmentRecord {
  const { before, after, isWhole, keys, nowMs } = seen;
  const hasGrown = nowMs - (last?.grownMs ?? nowMs) >= growthMs;
  const { settled, grownMs } =
    last === null || hasGrown ? { settled: before, grownMs: null } : last;
  const gone = without(settled, after);
  const joined = without(after, settled);
  const isRenewed = gone.length === settled.length;
  const isFilled =
    without(joined, before).length >= gone.length ||
    // An even number of servers suggests that one is missing.
    (joined.length === gone.length && after.length % 2 === 1);
  const areReplaced = isRenewed || (gone.length > 0 && isFilled);

  const leaving = without(before, after).map((host) => ({
    host,
    keys: machineKeys(keys, host),
    isReplaced: false,
    ...(!settled.includes(host) && { beside: settled }),
  }));
  // A machine that had not settled is no part of `gone`. It is replaced with those that it joined.
  const isReplaced = ({ host, beside }: DepartedMachine): boolean =>
    areReplaced &&
    (isRenewed || gone.includes(host) || beside?.every((one) => !after.includes(one)) === true);
  const departed = withTrustedKeys([...(last?.departed ?? []), ...leaving], keys)
    .filter(({ host }) => !after.includes(host))
    .map((one) => (isReplaced(one) ? { ...one, isReplaced: true } : one));
  // The operator has given up a machine whose key is revoked.
  const awaited = [...after, ...departed.map(({ host }) => host)];
  const staying = settled.filter((host) => (areReplaced ? after : awaited).includes(host));
  const successors = areReplaced ? joined.slice(0, isRenewed ? Infinity : gone.length) : [];
  const next = [...staying, ...successors];
  const isLarger = isWhole && after.length > next.length && without(next, after).length === 0;
  return {
    identity: seen.identity ?? last?.identity ?? null,
    settled: next,
    grownMs: isLarger ? (grownMs ?? nowMs) : null,
    departed,
  };
}

/** Leaves out the keys that are revoked by now, and the machines that have no other. */
export function withTrustedKeys(
  departed: EnrollmentRecord['departed'],
  trusted: readonly TrustedKey[],
): EnrollmentRecord['departed'] {
  return departed.flatMap((one) => {
    const keys = one.keys.filter((key) => machineKeys(trusted, one.host).includes(key));
    return keys.length === 0 ? [] : { ...one, keys };
  });
}

function without(hosts: readonly string[], others: readonly string[]): string[] {
  return hosts.filter((host) => !others.includes(host));
}
