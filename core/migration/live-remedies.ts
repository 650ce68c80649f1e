/** Remedies for a live replica that both its storage host and its migration print. Pure. */

/** The id of the soak's finding about a full target or a slow mirror. */
export const writesCheck = 'writes in the soak';

interface Found {
  readonly check: string;
  readonly measured?: string;
  readonly remedy: string;
  readonly code?: string;
}

/** What to do instead of finalizing, if the soak has found the target's disk full; else null. */
export function fullDiskAdvice(
  findings: readonly Found[],
): { readonly remedy: string; readonly canRollBack: boolean } | null {
  const found = findings.find(({ check, code }) => check === writesCheck && code !== undefined);
  return found ? { remedy: found.remedy, canRollBack: found.code === 'replica.disk-full' } : null;
}

/** Names the command that ends dual write. After a cutover, the mirror is the source. */
export function slowMirrorRemedy(
  replica: string,
  { wasPrimary, isByHand }: { readonly wasPrimary: boolean; readonly isByHand: boolean },
): string {
  const [keep, undo] = isByHand ? ['replica finalize', 'replica drop'] : ['finalize', 'rollback'];
  const command = `quorumshift ${wasPrimary ? keep : undo} ${replica}`;
  return `check the mirror’s disk, or end dual write with "${command}"; the storage host’s setting "slowMirror" detaches such a mirror automatically`;
}

/** Returns the warning and its remedy for a source that finalize replaces by a fence file. */
export function fencedDirectoryAdvice(path: string): { warning: string; remedy: string } {
  return {
    warning: `finalize leaves a file at ${path}, so a service that creates or uses that directory itself cannot restart`,
    remedy: 'if yours does, give it another data directory before you finalize or restart it',
  };
}
