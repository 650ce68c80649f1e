/**
 * Recognizes the stores of hashicorp/raft services that neither family reads, such as a log and
 * stable keys in two files. They would look lost or damaged, and those remedies cost a vote.
 */
import { basename, join } from 'node:path';

import { fail } from '../../../core/errors.ts';
import type { SideFiles } from '../../contracts.ts';
import type { FileLayer } from '../../files/file-layer.ts';
import { rawVoteKeys } from '../../meta-rules.ts';
import { headBytes, isBolt } from '../../files/bolt-magic.ts';
import type { RaftStore } from './raft-store.ts';
import { readAt } from '../../files/read-at.ts';
import { filesBesideStore, recoveryName } from './side-files.ts';
import type { MetaPlace } from './stable-keys.ts';

type Place = MetaPlace & { readonly files: FileLayer };

/** LevelDB, Pebble and Badger have a manifest. */
function isDatabase([name, bytes]: [string, Buffer]): boolean {
  return isBolt(bytes) || /^MANIFEST|\.(db|mdb|sqlite3?)$/.test(name);
}

/** @throws `instance.unknown-layout` if the URI names a BoltDB file that has a name of its own */
export async function refuseStoreAsDirectory({ files, format, uri }: Place): Promise<void> {
  const { directory: path, instance } = uri;
  if (path.endsWith(`/${format.lockedFile}`) || (await files.stat(path))?.kind !== 'file') return;
  const file = await files.open(path, 'read');
  try {
    if (!isBolt(await readAt(file, Buffer.alloc(headBytes), 0))) return;
  } finally {
    await file.close();
  }
  const actual = `it is a BoltDB file, and not a directory with ${format.lockedFile}`;
  throw fail('instance.unknown-layout', { instance, actual });
}

/**
 * Inspects a directory that has no store of its family.
 * @param found what is wrong with the family's file
 * @throws `instance.unknown-layout` if something else may be a store
 */
export async function refuseOtherStores(place: Place, found: string): Promise<void> {
  const { files, format, uri } = place;
  const { sideFiles, strays } = await filesBesideStore(files, place);
  const names = [
    ...[...sideFiles].filter(isDatabase).map(([name]) => name),
    ...strays.map(({ path }) => basename(path)),
  ].filter((name) => ![format.rivalName, recoveryName, 'lost+found'].includes(name));
  if ((await files.stat(join(uri.directory, format.lockedFile)))?.kind === 'directory')
    names.push(`${format.lockedFile}/`);
  if (names.length === 0) return;
  const others = names.toSorted().slice(0, 4).join(', ');
  const actual = `${format.lockedFile} is ${found}, but the directory has ${others}`;
  throw fail('instance.unknown-layout', { instance: uri.instance, actual });
}

/**
 * Refuses a store whose other half is small enough to pass for a side file. A note shows that
 * Quorumshift has written the whole state.
 * @throws `instance.unknown-layout`
 */
export function refuseSplitStore(
  { format, uri }: MetaPlace,
  { store, sideFiles }: { readonly store: RaftStore; readonly sideFiles: SideFiles },
): void {
  const hasTerm = store.stable.keys.has(rawVoteKeys.currentTerm);
  if (store.stable.note !== null || (hasTerm && store.range !== null)) return;
  for (const [name, bytes] of sideFiles) {
    // A backup of the whole store has the term too.
    const hasItsTerm = bytes.includes(rawVoteKeys.currentTerm);
    const isLog = !hasItsTerm && ['logs', 'Index', 'Term'].every((text) => bytes.includes(text));
    if (!isDatabase([name, bytes]) || !(hasTerm ? isLog : hasItsTerm)) continue;
    const actual = `the ${hasTerm ? 'log is' : 'term and the vote are'} in ${name} instead of ${format.ownName}`;
    throw fail('instance.unknown-layout', { instance: uri.instance, actual });
  }
}
