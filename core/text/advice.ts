/** Advice as data, so that each reader gets only the commands that work for them. Pure. */
import { migrateLauncher } from '../migrate-launcher.ts';

/**
 * Who reads the advice. A user of `migrate` has no installed control plane, and no command in a
 * server's PATH.
 */
export type Reader = 'installed' | 'migrate';

/** Text for everyone, or for each reader. A reader without a text gets none. */
export type Advice = string | Readonly<Partial<Record<Reader | Occasion, string>>>;

/**
 * An occasion that needs other advice. A finalize that was refused before it began has no step to
 * resume, and so has its own text.
 */
export type Occasion = 'beforeFinalize';

/** The words for trying again: these after a failed step, and others after a refused finalize. */
export function retry(words: string): Advice {
  return { installed: words, migrate: words, beforeFinalize: 'finalize again' };
}

/** A command that works on the replica's machine without Temporal. */
export function onMachine(words: string): Readonly<Record<Reader, string>> {
  return { installed: `"quorumshift ${words}"`, migrate: `"${migrateLauncher} ${words}"` };
}

export function adviceText(parts: readonly Advice[], reader: Reader, occasion?: Occasion): string {
  return parts
    .map((part) =>
      typeof part === 'string' ? part : ((occasion && part[occasion]) ?? part[reader] ?? ''),
    )
    .join('');
}

/** Fills in the placeholders of a remedy's commands, as far as their subject is known. */
export function withNames(
  remedy: string,
  { cluster, member = '<member>' }: { readonly cluster: string; readonly member?: string },
): string {
  return remedy.replaceAll('<replica>', `${cluster}/${member}`).replaceAll('<cluster>', cluster);
}
