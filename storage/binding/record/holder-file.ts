/**
 * The holder file names a replica's owner: its storage host, or its process, which then opens the
 * storage itself. The storage host writes this file, under the replica's lock. A process writes it
 * only as the claim of a replica that it creates (CUT-21). Processes of other programs and releases
 * read it when no storage host is running, so it is lines of `<key> <value>`; unknown keys are
 * ignored. In values, `%` and line breaks are written as in URIs: `%25`, `%0A`, `%0D`.
 */
import { fail } from '../../../core/errors.ts';
import type { InstanceUris } from '../../contracts.ts';
import { readWhole, writeDurably } from '../../files/durable-files.ts';
import type { FileLayer } from '../../files/file-layer.ts';

/**
 * The tag of the parked names and fences of storage that a process handed over to its storage host.
 */
export const heldTag = 'host';

export interface Holder {
  readonly by: 'host' | 'process';
  /** The storage's own paths. While the storage host owns it, fences may be there. */
  readonly uris: InstanceUris;
  /** In a claim: the URIs that the process is configured with. */
  readonly registered?: InstanceUris;
}

/** Three URIs with paths of at most 4 KiB each. */
const maxBytes = 64 * 1024;

/** Null if no holder was ever recorded. @throws `data.corrupt` */
export async function readHolder(files: FileLayer, path: string): Promise<Holder | null> {
  const bytes = await readWhole(files, path, maxBytes);
  if (bytes === null) return null;
  const values = new Map<string, string>();
  for (const line of bytes.toString('utf8').split('\n')) {
    const end = line.indexOf(' ');
    if (end > 0) values.set(line.slice(0, end), decodeURIComponent(line.slice(end + 1)));
  }
  const by = values.get('holder');
  const [uris, registered] = [urisIn(values, ''), urisIn(values, 'registered-')];
  if ((by !== 'host' && by !== 'process') || uris === null) {
    throw fail('data.corrupt', { file: path, offset: 0, reason: 'it names no holder' });
  }
  return { by, uris, ...(registered && { registered }) };
}

function urisIn(values: ReadonlyMap<string, string>, prefix: string): InstanceUris | null {
  const keys = ['log', 'meta', 'snapshot', 'group'];
  const [log, meta, snapshot = '', groupId] = keys.map((key) => values.get(prefix + key));
  if (log === undefined || meta === undefined) return null;
  return { log, meta, snapshot, ...(groupId !== undefined && { groupId }) };
}

/** Durable when resolved. Does nothing if the file says so already. */
export async function writeHolder(
  files: FileLayer,
  path: string,
  { by, uris: { log, meta, snapshot, groupId } }: Holder,
): Promise<void> {
  const values = {
    holder: by,
    log,
    meta,
    snapshot,
    ...(groupId !== undefined && { group: groupId }),
  };
  await writeLines(files, path, Object.entries(values));
}

/** Writes any file of such lines, as {@link writeHolder} does. */
export async function writeLines(
  files: FileLayer,
  path: string,
  values: readonly (readonly [key: string, value: string])[],
): Promise<void> {
  const lines = values.map(
    ([key, value]) => `${key} ${value.replaceAll(/[%\n\r]/g, encodeURIComponent)}\n`,
  );
  const bytes = Buffer.from(lines.join(''));
  const isAsLong = (await files.stat(path))?.bytes === bytes.length;
  if (isAsLong && (await readWhole(files, path, bytes.length))?.equals(bytes) === true) return;
  await writeDurably(files, path, bytes);
}
