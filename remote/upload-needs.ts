/** Works out what a machine needs to unpack and run the upload. */
import { readdir, readFile } from 'node:fs/promises';
import { machine } from 'node:os';
import { join } from 'node:path';

import { isOlder } from '../core/text/versions.ts';
import { runTool } from '../storage/os/run-command.ts';

export interface UploadNeeds {
  /** As `uname -sm` prints it. */
  readonly platform: string;
  readonly diskBytes: number;
  /** The shared libraries of `node`. */
  readonly libraries: readonly string[];
  /** The oldest version that runs `node`, and the optional addon; null if any does. */
  readonly glibc: string | null;
  readonly addonGlibc: string | null;
}

/** Thousands of small files take whole blocks. */
const slackBytes = 32 * 2 ** 20;

/**
 * Returns what the upload needs on a machine: platform, disk space, libraries and glibc versions.
 * @param archives each in gzip, whose last four bytes are its unpacked size
 */
export async function uploadNeeds(
  archives: readonly Buffer[],
  addonDirectory: string,
): Promise<UploadNeeds> {
  const sizes = archives.map((bytes) => bytes.length + bytes.readUInt32LE(bytes.length - 4));
  // It fails for a static program.
  const linked = await runTool('ldd', [process.execPath]).catch(() => ({ stdout: '' }));
  const addon = (await readdir(addonDirectory).catch(() => [])).find((name) =>
    name.endsWith('.node'),
  );
  return {
    platform: `Linux ${machine()}`,
    diskBytes: sizes.reduce((sum, size) => sum + size, slackBytes),
    libraries: linked.stdout.match(/(?<=^\s+)[^\s/]+(?= =>)/gm) ?? [],
    glibc: await glibcOf(process.execPath),
    addonGlibc: addon === undefined ? null : await glibcOf(join(addonDirectory, addon)),
  };
}

export { isOlder };

/**
 * Returns the newest version of glibc that the file needs, or null if it names none. An ELF file
 * names each version of glibc whose symbols it uses.
 */
async function glibcOf(file: string): Promise<string | null> {
  const bytes = await readFile(file);
  let newest: string | null = null;
  for (let at = bytes.indexOf('GLIBC_'); at !== -1; at = bytes.indexOf('GLIBC_', at + 1)) {
    const version = /^GLIBC_(\d+\.\d+)/.exec(bytes.toString('latin1', at, at + 16))?.[1];
    if (version !== undefined && isOlder(newest ?? '0', version)) newest = version;
  }
  return newest;
}
