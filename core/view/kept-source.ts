/** Says that a new inventory has not changed a member's source. Pure. */

interface Kept {
  readonly replica: string;
  readonly declared: { readonly log: string };
  readonly to: { readonly log: string };
  readonly doubt: string | null;
}

export function keptSourceText({ replica, declared, to, doubt }: Kept): string {
  const why =
    doubt === null
      ? 'its machine stores it there; correct the file'
      : `it may have been migrated, and its machine has not confirmed the change: ${doubt}`;
  return `${replica} keeps the source ${to.log} instead of ${declared.log}, because ${why}`;
}
