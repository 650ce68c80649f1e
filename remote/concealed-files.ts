/**
 * A survey has digests in the place of secrets (ENROLL-3). A plan that keeps a secret repeats its
 * digest, and the machine puts the secret back. Pure.
 */
import { createHash } from 'node:crypto';

import { environmentPath } from '../core/installed-paths.ts';
import { variablesIn, variablesText, withVariables } from '../install/environment-file.ts';
import { certificatesIn } from '../schemas/parsing/credential-text.ts';
import { clustersDirectory, temporalDirectory, type Survey } from './enrollment.ts';

type Variables = Readonly<Record<string, string>>;

const digestForm = /^concealed:([\da-f]{64})$/;

const isPublic = (name: string): boolean =>
  /^TEMPORAL_(ADDRESS|NAMESPACE|TLS|\w+_PATH)$/.test(name);

const hidden = (text: string): string => `concealed:${digestOf(text)}`;

/** The SHA-256 of a text, whether or not that is concealed. */
export function digestOf(text: string): string {
  return digestForm.exec(text)?.[1] ?? createHash('sha256').update(text).digest('hex');
}

/** A file as a survey has it. A text that is concealed already stays as it is. */
export function concealed(path: string, text: string): string {
  if (path === environmentPath)
    return variablesText(
      mapped(variablesIn(text), (name, value) => (isPublic(name) ? value : hidden(value))),
    );
  // An operator's hook may contain a password.
  const isInside = [clustersDirectory, temporalDirectory].some((at) => path.startsWith(`${at}/`));
  return path.endsWith('/signing.key') || (isInside && !path.endsWith('/enrolled.json'))
    ? hidden(text)
    : text;
}

/** Null is no file. */
export function isSameText(path: string, a: string | null, b: string | null): boolean {
  return a === null || b === null ? a === b : concealed(path, a) === concealed(path, b);
}

/** The text to write. @param present the machine's own */
export function revealed(path: string, planned: string, present: string): string {
  if (path !== environmentPath) return planned === hidden(present) ? present : planned;
  return withVariables(present, revealedVariables(variablesIn(planned), present));
}

/** @param present the text of the machine's file of variables */
export function revealedVariables(planned: Variables, present: string): Variables {
  const own = variablesIn(present);
  return mapped(planned, (name, value) => (digestForm.test(value) ? (own[name] ?? '') : value));
}

function mapped(variables: Variables, change: (name: string, value: string) => string): Variables {
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [name, change(name, value)]),
  );
}

/** The parts of a survey that come from these texts. */
export function surveyedFiles(texts: Variables): Required<Pick<Survey, 'files' | 'withoutKeys'>> {
  const mixed = Object.entries(texts).filter(
    ([path, text]) => /\/(server-ca-cert|ca)\.pem$/.test(path) && text.includes('PRIVATE KEY'),
  );
  return {
    files: mapped(texts, concealed),
    withoutKeys: mapped(Object.fromEntries(mixed), (_path, text) => `${certificatesIn(text)}\n`),
  };
}
