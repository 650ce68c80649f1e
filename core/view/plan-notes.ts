/** What an operator must know of a plan before confirming it, although its checks pass. Pure. */
import { isUncheckable, isWarning } from '../migration/warnings.ts';

/** The ids of the checks whose findings every plan shows. */
export const shownChecks = { compaction: 'compaction', unsealing: 'unsealing' } as const;

interface Found {
  readonly check: string;
  readonly ok: boolean;
  readonly remedy: string;
}

export function isAlwaysShown(finding: Found): boolean {
  return Object.values<string>(shownChecks).includes(finding.check) || isUncheckable(finding);
}

export function isNews(finding: Found): boolean {
  return !finding.ok || isWarning(finding) || isAlwaysShown(finding);
}

export function needsUnsealing(findings: readonly Found[]): boolean {
  return findings.some(({ check }) => check === shownChecks.unsealing);
}

/** @param members the findings of each member that would be migrated */
export function planNotes(members: readonly (readonly Found[])[]): string[] {
  const notes: string[] = [];
  const sealed = members.filter(needsUnsealing).length;
  if (sealed > 0) {
    const times = sealed === 1 ? 'once' : `${sealed} times, for one server after the other`;
    notes.push(`The key holders are needed ${times}, and again for a rollback.`);
  }
  if (members.flat().some(({ check }) => check === shownChecks.compaction))
    notes.push(
      'Save a snapshot of the cluster on another machine first, because the old copies are no backup.',
    );
  return notes;
}
