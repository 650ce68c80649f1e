/** Remedies for a live replica that both its storage host and its migration print. Pure. */

/** Names the command that ends dual write. After a cutover, the mirror is the source. */
export function slowMirrorRemedy(
  replica: string,
  { wasPrimary, isByHand }: { readonly wasPrimary: boolean; readonly isByHand: boolean },
): string {
  const [keep, undo] = isByHand ? ['replica finalize', 'replica drop'] : ['finalize', 'rollback'];
  const command = `quorumshift ${wasPrimary ? keep : undo} ${replica}`;
  return `check the mirror’s disk, or end dual write with "${command}"; the storage host’s setting "slowMirror" detaches such a mirror automatically`;
}

/** For a source that finalize replaces by a fence file. */
export function fencedDirectoryAdvice(path: string): { warning: string; remedy: string } {
  return {
    warning: `finalize leaves a file at ${path}, so a service that creates or uses that directory itself cannot restart`,
    remedy: 'if yours does, give it another data directory before you finalize or restart it',
  };
}
