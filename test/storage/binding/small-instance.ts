/** A directory with one file that stands for an instance, for tests of fences. */
import { join } from 'node:path';

import { makeDirectories, readWhole, writeDurably } from '../../../storage/files/durable-files.ts';
import { readFence } from '../../../storage/files/fence-text.ts';
import type { FileLayer } from '../../../storage/files/file-layer.ts';

/** What lies at a name: an instance by its content, `fence`, or `absent`. */
export async function lies(files: FileLayer, name: string): Promise<string> {
  const stat = await files.stat(name);
  if (stat === null) return 'absent';
  if (stat.kind !== 'directory') return (await readFence(files, name)) ? 'fence' : 'a foreign file';
  const names = await files.list(name);
  if (names.length === 0) return 'empty';
  return `instance ${String(await readWhole(files, join(name, 'state'), 100))}`;
}

export async function putInstance(files: FileLayer, name: string, content = 'A'): Promise<void> {
  await makeDirectories(files, name);
  await writeDurably(files, join(name, 'state'), Buffer.from(content));
}
