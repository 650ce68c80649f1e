/** A `vault.db` on any file layer, as far as the steps of a compaction can tell. */
import { BoltFile, withBoltFile } from '../../../../storage/families/hashicorp/bbolt/bolt-file.ts';
import {
  BoltWriter,
  createBoltFile,
} from '../../../../storage/families/hashicorp/bbolt/bolt-writer.ts';
import type { Item } from '../../../../storage/families/hashicorp/bbolt/pages.ts';
import type { FileLayer } from '../../../../storage/files/file-layer.ts';

/** Creates the file if it is missing, as Vault does. */
export function writeSecret(files: FileLayer, path: string, secret: string): Promise<void> {
  return writeItems(files, path, [{ key: 'secret', value: Buffer.from(secret) }]);
}

export async function writeItems(
  files: FileLayer,
  path: string,
  items: readonly Item[],
): Promise<void> {
  if ((await files.stat(path)) === null) await createBoltFile(files, path);
  const handle = await files.open(path, 'read-write');
  const file = await BoltFile.of(handle, path);
  const writer = await BoltWriter.of(file, await file.buckets());
  await writer.bucket('data').replace(items);
  await writer.commit({ listsAll: true, published: () => {} });
  await handle.close();
}

export function readSecret(files: FileLayer, path: string): Promise<string | undefined> {
  return withBoltFile(files, path, async (file) => {
    const data = (await file.buckets()).get('data');
    return data && (await file.items(data))[0]?.value.toString();
  });
}
