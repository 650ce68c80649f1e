/**
 * Whether each certificate that a server loads still matches its key (SITE-3). A running server
 * keeps the old pair in memory, and Vault has no validator that would load the new one.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';

import { Obstacle, unchecked, type Warning } from '../preflight/findings.ts';
import { statOf } from './find-server.ts';
import { changedSince } from './server-config.ts';
import { blocksOf } from './server-settings.ts';
import { loadedFiles, type Validated } from './validator.ts';

type Configured = Pick<Validated, 'config' | 'running'>;

/** @returns null if nothing is in doubt @throws Obstacle, which quotes none of the files */
export async function requireKeyPairs(server: Configured): Promise<Warning | null> {
  let doubt: Warning | null = null;
  for (const [certFile, keyFile] of pairsOf(server)) {
    const found = compare(await textOf(certFile), await textOf(keyFile));
    if (found === 'match') continue;
    const isChanged =
      (await changedSince([certFile, keyFile], server.running.startedMs)).length > 0;
    // The server has started with unchanged files, so it knows a format that Node does not.
    if (found === 'mismatch' || (found === 'malformed' && isChanged)) {
      throw new Obstacle(
        `the server would not start again: ${keyFile} does not match the certificate ${certFile}`,
        'install a certificate and key that belong together',
      );
    }
    if (isChanged) {
      const what = `whether ${keyFile} still matches ${certFile}: it is encrypted, or unreadable`;
      doubt = unchecked(what, 'compare their public keys yourself');
    }
  }
  return doubt;
}

function pairsOf({ config, running }: Configured): (readonly [string, string])[] {
  const loaded = loadedFiles(config, running);
  const blocks = config.files.flatMap(({ text }) => blocksOf(text ?? ''));
  // Each listener has its own pair. Other settings are merged across the files.
  const merged = new Map(blocks.flat());
  return blocks.flatMap((block) =>
    block.flatMap(([name]) => {
      const prefix = /^(listener\/tcp\/tls_|tls\/(?:\w+\/)?|)cert_file$/.exec(name)?.[1];
      if (prefix === undefined) return [];
      const settings = prefix.startsWith('listener') ? new Map(block) : merged;
      const pathOf = (key: string): string =>
        resolve(running.cwd, settings.get(prefix + key) ?? '');
      const pair = [pathOf('cert_file'), pathOf('key_file')] as const;
      return pair.every((path) => loaded.includes(path)) ? [pair] : [];
    }),
  );
}

async function textOf(path: string): Promise<string | null> {
  return (await statOf(path))?.isFile() === true ? readFile(path, 'utf8').catch(() => null) : null;
}

/** Like Go, Node takes the first certificate and the first key of a file. */
function compare(
  cert: string | null,
  key: string | null,
): 'match' | 'mismatch' | 'malformed' | 'unknown' {
  if (cert === null || key === null || /BEGIN ENCRYPTED|4,ENCRYPTED/.test(key)) return 'unknown';
  try {
    return new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)) ? 'match' : 'mismatch';
  } catch {
    return 'malformed';
  }
}
