/** Reads the credentials with which a program's own command line works in the operator's shell. */
import { existsSync, statSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';

import { fail, messageOf } from '../core/errors.ts';
import { clientSettings, variableInUse } from '../core/raft/client-settings.ts';
import type { ProgramName } from '../core/raft/programs.ts';
import {
  certificatesIn,
  credentialIn,
  type CredentialKind,
} from '../schemas/parsing/credential-text.ts';
import { secretNames, type Secrets } from './contract.ts';

export interface ShellCredentials {
  readonly secrets: Secrets;
  /** Such as "the token from VAULT_TOKEN". */
  readonly sources: readonly string[];
}

const titles = {
  tokenFile: 'token',
  caFile: 'CA',
  certFile: 'client certificate',
  keyFile: 'client key',
};

/** @param given those that options name, which take precedence @throws `usage.invalid` */
export async function shellCredentials(
  program: ProgramName,
  given: Secrets,
  env: NodeJS.ProcessEnv = process.env,
): Promise<ShellCredentials> {
  const secrets: Secrets = {};
  const sources: string[] = [];
  for (const name of secretNames.filter((one) => given[one] === undefined)) {
    for (const source of clientSettings[program][name].map((one) => variableInUse(one, env))) {
      const text = await contentOf(name, source, env).catch((cause: unknown) => {
        const file = isInline(source) || !env[source] ? '' : ` in ${env[source]}`;
        const reason = `the ${titles[name]} from ${source} cannot be read${file}: ${messageOf(cause)}`;
        throw fail('usage.invalid', { reason }, { cause });
      });
      // That file replaces the one in the home directory, which may be for another cluster.
      if (text === '' && source.endsWith('TOKEN_PATH') && env[source]) break;
      if (text === '') continue;
      secrets[name] = text;
      sources.push(`the ${titles[name]} from ${source}`);
      break;
    }
  }
  return { secrets, sources };
}

const isInline = (source: string): boolean => /_(TOKEN|BYTES)$/.test(source);

/** Empty if it is not set. */
async function contentOf(
  kind: CredentialKind,
  source: string,
  env: NodeJS.ProcessEnv,
): Promise<string> {
  const parsed = (bytes: Buffer): string => bytes.toString().trim() && credentialIn(kind, bytes);
  if (source.startsWith('~/')) {
    const file = join(env['HOME'] ?? homedir(), source.slice(2));
    return existsSync(file) ? parsed(await readFile(file)) : '';
  }
  const value = env[source] ?? '';
  if (value === '' || isInline(source)) return parsed(Buffer.from(value));
  if (!source.endsWith('CAPATH')) return parsed(await readFile(value));
  const paths = (await readdir(value, { recursive: true })).map((name) => join(value, name));
  const files = paths.filter((path) => statSync(path, { throwIfNoEntry: false })?.isFile());
  const texts = await Promise.all(files.map((file) => readFile(file, 'utf8')));
  return certificatesIn(texts.join('\n'));
}

export { certificatesIn };
