/** Advice as data, so that each reader gets only the commands that work for them. Pure. */
import { migrateLauncher } from '../migrate-launcher.ts';

/** A user of `migrate` has no installed control plane, and no command in a server's PATH. */
export type Reader = 'installed' | 'migrate';

/** Text for everyone, or for each reader. A reader without a text gets none. */
export type Advice = string | Readonly<Partial<Record<Reader, string>>>;

/** A command that works on the replica's machine without Temporal. */
export function onMachine(words: string): Readonly<Record<Reader, string>> {
  return { installed: `"quorumshift ${words}"`, migrate: `"${migrateLauncher} ${words}"` };
}

export function adviceText(parts: readonly Advice[], reader: Reader): string {
  return parts.map((part) => (typeof part === 'string' ? part : (part[reader] ?? ''))).join('');
}

/** A step's remedy for a finalize that was refused before it began, so that nothing can resume. */
export function beforeFinalize(remedy: string): string {
  return remedy.replaceAll(
    /run "quorumshift resume"|(?<= )resume\b(?: (?:the|its) migration)?/g,
    'finalize again',
  );
}
