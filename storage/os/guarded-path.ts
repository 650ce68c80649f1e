/**
 * Resolves a path for root, which must not write where another user's link leads (SITE-9).
 *
 * A link belongs to its owner, and to all who may write its directory. It is followed only if they
 * own the directory in which the path ends, so that they could have made the change themselves.
 * Each directory is held open, so a link that appears after the check has no effect.
 */
import {
  constants,
  existsSync,
  lstatSync,
  readlinkSync,
  realpathSync,
  statSync,
  type Stats,
} from 'node:fs';
import { mkdir, open, realpath, type FileHandle } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';

import { fail } from '../../core/errors.ts';

export interface Resolution {
  /** Whether a link is followed in the last name too. */
  readonly follows: boolean;
  /** Missing directories are made with this mode. */
  readonly directoryMode?: number;
}

/** O_PATH, which needs no right to read, is not among Node's constants. */
const holding =
  (process.platform === 'linux' ? 0o10000000 : 0) | constants.O_DIRECTORY | constants.O_NOFOLLOW;

/** As in path_resolution(7). */
const mostLinks = 40;

const severalUsers = -1;

/**
 * @param use gets a path that is valid only until it returns, and must not follow its last name
 * @throws `path.foreign-link`
 */
export async function atGuardedPath<T>(
  path: string,
  { follows, directoryMode: mode }: Resolution,
  use: (guarded: string) => Promise<T>,
): Promise<T> {
  if (process.geteuid?.() !== 0) {
    if (mode !== undefined) await mkdir(dirname(path), { recursive: true, mode });
    return use(follows ? await realpath(path).catch(() => path) : path);
  }
  const names = resolve(path).split('/');
  const links: { link: string; makers: number[] }[] = [];
  let [directory, held] = ['/', await open('/', holding)];
  // The chroot of an image may lack /proc.
  const hasProc = existsSync('/proc/self/fd');
  const within = (name: string): string =>
    `${hasProc ? `/proc/self/fd/${held.fd}` : directory}/${name}`;
  const enter = async (at: string, name: string): Promise<void> => {
    const left = held;
    [held, directory] = [await open(at, holding), resolve(directory, name)];
    await left.close();
  };
  try {
    for (;;) {
      const name = names.shift() || '.';
      const isLast = names.length === 0;
      const [found, parent] = [
        lstatSync(within(name), { throwIfNoEntry: false }),
        await held.stat(),
      ];
      if (found?.isSymbolicLink() && (follows || !isLast) && links.length < mostLinks) {
        links.push({ link: join(directory, name), makers: makersOf(found, parent) });
        const target = readlinkSync(within(name));
        names.unshift(...target.split('/'));
        if (target.startsWith('/')) await enter('/', '/');
        continue;
      }
      const makes = found === undefined && mode !== undefined;
      const foreign = links.find(({ makers }) => makers.some((uid) => uid !== parent.uid));
      if (foreign !== undefined && (isLast || makes))
        throw fail('path.foreign-link', { link: foreign.link, directory });
      if (isLast) return await use(within(name));
      if (makes)
        await mkdir(within(name), { recursive: true, mode }).then(() => syncParent(within(name)));
      await enter(within(name), name);
    }
  } catch (error) {
    if (error instanceof Error && 'syscall' in error) {
      const message = error.message.replaceAll(within(''), () => join(directory, '/'));
      Object.assign(error, { message, path });
    }
    throw error;
  } finally {
    await held.close();
  }
}

/** @throws `path.foreign-link` */
export function openGuarded(path: string, flags: number, mode?: number): Promise<FileHandle> {
  return atGuardedPath(path, { follows: true }, (at) =>
    open(at, flags | constants.O_NOFOLLOW, mode),
  );
}

/**
 * For a file that a library opens by its name, so a link that is made afterwards is not noticed.
 * @throws `path.foreign-link`
 */
export function refuseForeignLink(link: string): void {
  const found = lstatSync(link, { throwIfNoEntry: false });
  if (process.geteuid?.() !== 0 || !found?.isSymbolicLink()) return;
  const directory = existsSync(link) ? dirname(realpathSync.native(link)) : null;
  const owner = directory === null ? 0 : statSync(directory).uid;
  if (makersOf(found, statSync(dirname(link))).some((uid) => uid !== owner))
    throw fail('path.foreign-link', { link, directory: directory ?? 'its missing target' });
}

export async function syncParent(path: string): Promise<void> {
  const directory = await open(dirname(path), 'r');
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}

/** Those besides root who could have put the link there. */
function makersOf(link: Stats, { uid, gid, mode }: Stats): number[] {
  const isShared = (mode & 0o1000) === 0 && (mode & (gid === 0 ? 0o002 : 0o022)) !== 0;
  return [link.uid, uid, isShared ? severalUsers : 0].filter((one) => one !== 0);
}
