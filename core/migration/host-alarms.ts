/**
 * The alarms of a storage host, as a migration shows them (DUAL-8). The protocol sends each as
 * `<name>: <details>`. Pure.
 */

/** The id of an alarm's finding. */
export const alarmCheck = 'storage host alarm';

export function alarmName(alarm: string): string {
  return alarm.replace(/:.*/s, '');
}

/** Says what an operator can do about an alarm while a migration owns the replica. */
export function alarmRemedy(alarm: string, replica: string): string {
  switch (alarmName(alarm)) {
    case 'rollback target lost':
      return 'only the target has every write; finalize, or repair the source’s disk and roll back into a new copy';
    case 'mirror detached':
      return 'check the mirror’s disk; the migration copies the state again before a cutover';
    case 'snapshot lost':
      return `do not stop the node, but make it take a new snapshot; if it is down, run "quorumshift replica show ${replica}" on its machine`;
    default:
      return `run "quorumshift replica show ${replica}" on its machine`;
  }
}

/** Returns the findings that are alarms. */
export function alarmsIn<Found extends { readonly check: string }>(
  findings: readonly Found[] = [],
): Found[] {
  return findings.filter(({ check }) => check === alarmCheck);
}
