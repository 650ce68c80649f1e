/** The seals in the configuration of Vault or OpenBao. Pure. */
import { resolve } from 'node:path';

import type { ConfigFile } from './server-config.ts';
import { blockPathsOf, scan } from './server-settings.ts';

export interface Seal {
  readonly type: string;
  /** It is left from a seal migration. The server still sets it up at each start. */
  readonly isDisabled: boolean;
  readonly settings: ReadonlyMap<string, string>;
}

/** The settings of a `static` seal that hold a key, or name its file or variable. */
export const keySettings = ['current_key', 'previous_key'] as const;

/** A pattern for the stanza's three names. */
export const sealStanza = '(seal|kms|hsm)';

const isSeal = new RegExp(`^${sealStanza}$`);

/** The types of seals for which OpenBao's configuration declares a plug-in. */
export function sealPlugins(files: readonly ConfigFile[]): string[] {
  const paths = files.flatMap(({ text }) => blockPathsOf(text ?? ''));
  return [...new Set(paths.flatMap((path) => /^plugin\/kms\/([^/]+)$/.exec(path)?.[1] ?? []))];
}

/** All but Shamir's, which needs nothing at a start. */
export function sealsIn(files: readonly ConfigFile[]): Seal[] {
  return files
    .flatMap(({ text }) => scan(text ?? '').blocks)
    .flatMap(({ path, isList, scalars }) => {
      const [stanza, type = 'shamir', inner] = path;
      if (!isSeal.test(stanza ?? '') || type === 'shamir' || inner !== undefined || isList)
        return [];
      const settings = new Map(scalars.map(({ name, value }) => [name.split('/')[2] ?? '', value]));
      return { type, settings, isDisabled: /^(1|t|true)$/i.test(settings.get('disabled') ?? '') };
    });
}

export function keyFilesOf({ settings }: Seal, cwd: string): string[] {
  return keySettings
    .flatMap((name) => /^file:\/\/(.*)/.exec(settings.get(name) ?? '')?.[1] ?? [])
    .map((path) => resolve(cwd, path));
}
