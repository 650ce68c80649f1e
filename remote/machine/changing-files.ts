/** Reads the files of a server that may be writing them, and tells a torn read from damage. */
import { readRunning } from '../../activities/preflight/running-checks.ts';
import { hasCode } from '../../core/errors.ts';
import { statsBelow } from '../../storage/files/disk-usage.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';

/**
 * A torn read may fail alike several times, so only files that have not changed count as damaged.
 * @param paths all that `read` reads
 * @returns null if no attempt has succeeded while the files changed
 * @throws what `read` throws on files that have not changed
 */
export async function readUnlessChanging<Result>(
  paths: readonly string[],
  read: () => Promise<Result>,
): Promise<{ readonly result: Result } | null> {
  const before = await versionOf(paths);
  const found = await readRunning(async () => ({ result: await read() })).catch(
    (cause: unknown) => {
      if (!hasCode(cause, 'data.corrupt')) throw cause;
      return new Error(cause.message, { cause });
    },
  );
  if (!(found instanceof Error)) return found;
  if ((await versionOf(paths)) !== before) return null;
  throw found.cause;
}

async function versionOf(paths: readonly string[]): Promise<string> {
  const versions: string[] = [];
  for (const path of paths) {
    try {
      for await (const { inode, bytes, modifiedNs } of statsBelow(files, [
        await files.realPath(path),
      ]))
        versions.push(`${inode} ${bytes} ${modifiedNs}`);
    } catch {
      // The read itself reports a path that is missing or unreadable.
      versions.push(path);
    }
  }
  return versions.join();
}
