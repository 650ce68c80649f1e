/**
 * Finds the processes that still hold files of an instance (CUT-7). A process that was not really
 * stopped can write through a descriptor, a mapping or a working directory, whatever its paths are
 * called now.
 *
 * On Linux, everything under the given trees is identified by device and inode, and compared with
 * what /proc shows of every process. Files that were unlinked meanwhile are found by the path that
 * /proc still shows, and so are those made since. A path counts only if it leads that process to
 * the same tree, because another container may have other files at the same path.
 *
 * Some processes cannot be inspected: those of other users and of programs that changed their user
 * (EACCES from fd, cwd, root and maps below /proc/<pid>), one that a security module or a sandbox
 * protects even from root, and those that hidepid or another PID namespace leaves out of /proc. For
 * them the kernel is asked whether any process has a file of the trees open (file-leases.ts). A
 * mere working directory of such a process is not found; but every store keeps a file open once it
 * has an entry.
 *
 * The node is down meanwhile, so links in /proc are read synchronously, which the kernel answers
 * from memory. Following a link, and reading `maps`, can wait for a hung mount. Those calls run on
 * other threads, so that the agent's heartbeats continue.
 */
import { readdirSync, readlinkSync, type BigIntStats } from 'node:fs';
import { lstat, opendir, readdir, readFile, readlink, realpath, stat } from 'node:fs/promises';
import { join, sep } from 'node:path';
import { setImmediate } from 'node:timers/promises';

import { fail, messageOf } from '../../../core/errors.ts';
import { isErrno } from '../../files/durable-files.ts';
import { isOpenElsewhere, requireLeases } from '../../os/file-leases.ts';
import { processStat, programOf } from '../../os/process-info.ts';

export interface FileHolder {
  /** 0 for a process that is not visible here, or cannot be inspected. */
  readonly pid: number;
  /** Its program, without arguments. */
  readonly command: string;
  readonly what: 'descriptor' | 'mapping' | 'cwd' | 'root';
  readonly path: string;
}

/**
 * The objects of the search: `<device>:<inode>` of everything in the trees, and the trees' real
 * paths.
 */
interface Sought {
  readonly inodes: Set<string>;
  readonly trees: { readonly path: string; readonly inode: string }[];
  /** The regular files among them. */
  readonly files: string[];
  /** The mapped files that are known to be none of them, whichever process maps them. */
  readonly unrelated: Set<string>;
}

/** Processes that start during the search are searched too, but not forever on a busy machine. */
const maxRounds = 5;

/** A running node may delete files during every search. The last result then counts. */
const maxSearches = 3;

/** Processes, and descriptors of each. The node is down, and each call waits for a thread. */
const lookedAtOnce = 16;

/** How many processes a message names; the first ones lead to the rest. */
const namedProcesses = 5;

export interface LookOptions {
  /**
   * What to do about processes that cannot be inspected. `refuse`: refuse, unless the kernel
   * confirms that none of them has a file open (CUT-7). `pass-over`: ignore them, because the
   * operator takes responsibility for them.
   */
  readonly mayNotLook: 'refuse' | 'pass-over';
  /** The replica may be running, so do nothing that could delay it. */
  readonly inUse?: boolean;
}

/**
 * Processes other than this one that hold something in the trees at `paths`; a missing path has no
 * holders. One process may be named several times, for different paths.
 * @throws `fence.cannot-look`, `fence.hidden-from-root` when a tree may not be read, or (by
 *   `mayNotLook`) it is impossible to tell whether some process holds files of it
 */
export async function findHolders(
  paths: readonly string[],
  options: LookOptions = { mayNotLook: 'refuse' },
): Promise<FileHolder[]> {
  const instance = paths.join(', ');
  const { sought, holders, hidden } = await search(instance, paths);
  if (holders.length > 0 || options.mayNotLook === 'pass-over') return holders;
  try {
    if (options.inUse !== true) return await heldUnseen(sought);
    for (const file of sought.files) await unlessGone(requireLeases(file));
    return [];
  } catch (error) {
    if (hidden.length === 0) return [];
    const code = process.geteuid?.() === 0 ? 'fence.hidden-from-root' : 'fence.cannot-look';
    const reason = `${listed(hidden)} cannot be inspected, and the kernel does not report whether files are open (${messageOf(error)})`;
    throw fail(code, { instance, reason }, { cause: error });
  }
}

/**
 * Lists the trees and inspects the processes. If a file is deleted in between, an unrelated file
 * may get its inode number, so a search that has found holders is then repeated.
 */
async function search(
  instance: string,
  paths: readonly string[],
): Promise<{ readonly sought: Sought; readonly holders: FileHolder[]; readonly hidden: string[] }> {
  let sought = await collect(instance, paths);
  for (let searches = 1; ; searches += 1) {
    const found = { sought, ...(await lookAtProcesses(sought)) };
    if (found.holders.length === 0 || searches === maxSearches) return found;
    const current = await collect(instance, paths);
    if ([...sought.inodes].every((inode) => current.inodes.has(inode))) return found;
    // Another search would miss the holders of a tree that was renamed.
    if (sought.trees.some(({ inode }) => !current.inodes.has(inode))) return found;
    sought = current;
  }
}

/** The processes that hold something, and descriptions of those that cannot be inspected. */
async function lookAtProcesses(
  sought: Sought,
): Promise<{ readonly holders: FileHolder[]; readonly hidden: string[] }> {
  const seen = new Set([process.pid]);
  const holders: FileHolder[] = [];
  const hidden: string[] = [];
  for (let round = 0; round < maxRounds; round += 1) {
    const pids = (await processIds()).filter((pid) => !seen.has(pid));
    if (pids.length === 0) break;
    for (const pid of pids) seen.add(pid);
    for await (const [pid, found] of inGroups(pids, (one) => holdingsOf(one, sought))) {
      if (found !== null) holders.push(...found);
      else hidden.push(`pid ${pid} (${programOf(pid)})`);
    }
  }
  // Every PID namespace has a first process. If that is not visible, others are hidden as well.
  if (!seen.has(1)) hidden.push('processes that /proc hides (hidepid)');
  return { holders, hidden };
}

/** Open files of the trees that no inspected process has open. */
async function heldUnseen({ files }: Sought): Promise<FileHolder[]> {
  const own = new Set<string | null>();
  for (const descriptor of await readdir('/proc/self/fd')) {
    own.add(await unlessGone(readlink(`/proc/self/fd/${descriptor}`)));
  }
  const held: FileHolder[] = [];
  for (const path of files) {
    if (own.has(path) || (await unlessGone(isOpenElsewhere(path))) !== true) continue;
    held.push({ pid: 0, command: 'not visible to the agent', what: 'descriptor', path });
  }
  return held;
}

/** For a message: `pid 7 (/usr/bin/raftd): descriptor /d/log/log_meta; … and 3 more`. */
export function describeHolders(holders: readonly FileHolder[]): string {
  return listed(
    holders.map(({ pid, command, what, path }) =>
      pid === 0
        ? `a process that the agent cannot inspect, or that runs in another container: open file ${path} (run "fuser -v" as root on the machine to find it)`
        : `pid ${pid} (${command}): ${what} ${path}`,
    ),
  );
}

function listed(texts: readonly string[]): string {
  const more = texts.length - namedProcesses;
  return texts.slice(0, namedProcesses).join('; ') + (more > 0 ? `; and ${more} more` : '');
}

async function collect(instance: string, paths: readonly string[]): Promise<Sought> {
  const sought: Sought = { inodes: new Set(), trees: [], files: [], unrelated: new Set() };
  try {
    for (const path of paths) await collectTree(path, sought);
  } catch (error) {
    if (!isDenied(error)) throw error;
    throw fail('fence.cannot-look', { instance, reason: error.message }, { cause: error });
  }
  return sought;
}

async function collectTree(path: string, sought: Sought): Promise<void> {
  const tree = await unlessGone(realpath(path));
  if (tree === null) return;
  const waiting = [tree];
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const found = await unlessGone(lstat(next, { bigint: true }));
    if (found === null) continue;
    sought.inodes.add(inodeOf(found));
    if (next === tree) sought.trees.push({ path: tree, inode: inodeOf(found) });
    if (found.isFile()) sought.files.push(next);
    if (!found.isDirectory()) continue;
    const directory = await unlessGone(opendir(next));
    if (directory === null) continue;
    for await (const entry of directory) waiting.push(join(next, entry.name));
  }
}

async function processIds(): Promise<number[]> {
  return (await readdir('/proc')).filter((name) => /^\d+$/.test(name)).map(Number);
}

/** Null if the process cannot be inspected. */
async function holdingsOf(pid: number, sought: Sought): Promise<FileHolder[] | null> {
  const held = new Map<string, Omit<FileHolder, 'pid' | 'command'>>();
  try {
    for (const task of await tasksToLookAt(pid)) {
      for await (const holding of holdings(task, sought)) {
        held.set(`${holding.what} ${holding.path}`, holding);
      }
    }
  } catch (error) {
    if (!isDenied(error)) throw error;
    return (await stateOf(pid)) === null ? [] : null;
  }
  if (held.size === 0) return [];
  const command = programOf(pid);
  return [...held.values()].map((holding) => ({ pid, command, ...holding }));
}

function isDenied(error: unknown): error is Error {
  return isErrno(error, 'EACCES') || isErrno(error, 'EPERM');
}

/**
 * A process whose first thread has ended shows nothing there, though its other threads hold
 * everything.
 */
async function tasksToLookAt(pid: number): Promise<string[]> {
  const found = await processStat(pid);
  if (found === null || found.isOfKernel) return [];
  if (found.state !== 'Z') return [`/proc/${pid}`];
  const tasks = (await unlessGone(readdir(`/proc/${pid}/task`))) ?? [];
  return tasks.filter((task) => task !== String(pid)).map((task) => `/proc/${pid}/task/${task}`);
}

async function* holdings(
  task: string,
  sought: Sought,
): AsyncGenerator<Omit<FileHolder, 'pid' | 'command'>> {
  const descriptors = (await unlessGone(descriptorsOf(task))) ?? [];
  const names = ['cwd', 'root', ...descriptors.map((descriptor) => `fd/${descriptor}`)];
  const linked = (name: string) => linkedTo({ task, name }, sought);
  for await (const [name, path] of inGroups(names, linked)) {
    if (path !== null)
      yield { what: name === 'cwd' || name === 'root' ? name : 'descriptor', path };
  }
  const maps = (await unlessGone(readFile(`${task}/maps`, 'utf8'))) ?? '';
  for (const file of new Set(maps.match(mappedFiles))) {
    if (sought.unrelated.has(file)) continue;
    const path = await mappedTo({ task, file }, sought);
    if (path !== null) yield { what: 'mapping', path };
  }
}

/** Each item with its result, in order. */
async function* inGroups<Item, Result>(
  items: readonly Item[],
  look: (item: Item) => Promise<Result>,
): AsyncGenerator<readonly [Item, Result]> {
  for (let at = 0; at < items.length; at += lookedAtOnce) {
    const group = items.slice(at, at + lookedAtOnce);
    yield* await Promise.all(group.map(async (item) => [item, await look(item)] as const));
    // A process may have a million sockets, whose links need no other thread.
    await setImmediate();
  }
}

/** The link's text when it leads to something sought. */
async function linkedTo(
  { task, name }: { readonly task: string; readonly name: string },
  sought: Sought,
): Promise<string | null> {
  const link = `${task}/${name}`;
  const path = await unlessGone(linkText(link));
  if (path === null || !path.startsWith(sep)) return null;
  const target = await unlessGone(stat(link, { bigint: true }));
  if (target === null) return null;
  if (sought.inodes.has(inodeOf(target))) return path;
  if (!(await isWithin({ task, path }, sought))) return null;
  // A file system that was mounted over the path since hides another file.
  const present = target.nlink === 0n ? null : await unlessGone(stat(path, { bigint: true }));
  return present === null || present.dev === target.dev ? path : null;
}

async function descriptorsOf(task: string): Promise<string[]> {
  return readdirSync(`${task}/fd`);
}

async function linkText(link: string): Promise<string> {
  return readlinkSync(link);
}

/**
 * The end of each line of `maps` that has a path (proc(5)): `major:minor` in hexadecimal, the inode
 * and the path. A file has several mappings, and most mappings have no file.
 */
const mappedFiles = / [0-9a-f]+:[0-9a-f]+ \d+ [^\n/]*\/[^\n]*/g;

/** The mapped file's path if it is something sought. */
async function mappedTo(
  { task, file }: { readonly task: string; readonly file: string },
  sought: Sought,
): Promise<string | null> {
  const fields = /^ ([0-9a-f]+):([0-9a-f]+) (\d+) *(.*)$/s.exec(file);
  if (fields === null) return null;
  const [, major, minor, inode, path = ''] = fields;
  const key = `${deviceNumber(BigInt(`0x${major}`), BigInt(`0x${minor}`))}:${inode}`;
  if (sought.inodes.has(key)) return path;
  if (treeOf(path, sought) === undefined) sought.unrelated.add(file);
  // By path as well: btrfs and overlayfs show another device here than stat does.
  return (await isWithin({ task, path }, sought)) ? path : null;
}

/** st_dev of a device, as glibc's makedev. */
function deviceNumber(major: bigint, minor: bigint): bigint {
  const low = ((major & 0xfffn) << 8n) | (minor & 0xffn);
  return low | ((major & ~0xfffn) << 32n) | ((minor & ~0xffn) << 12n);
}

function inodeOf({ dev, ino }: BigIntStats): string {
  return `${dev}:${ino}`;
}

function treeOf(path: string, { trees }: Sought): Sought['trees'][number] | undefined {
  const name = path.replace(/ \(deleted\)$/, '');
  return trees.find((one) => name === one.path || name.startsWith(one.path + sep));
}

/** Whether a path that /proc shows of the task is in one of the trees. */
async function isWithin(
  { task, path }: { readonly task: string; readonly path: string },
  sought: Sought,
): Promise<boolean> {
  const tree = treeOf(path, sought);
  if (tree === undefined) return false;
  // With the same mounts the path is one of ours, also if the task has changed its root.
  const mounts = await unlessGone(readlink(`${task}/ns/mnt`));
  if (mounts === (await unlessGone(readlink('/proc/self/ns/mnt')))) return true;
  const theirs = await unlessGone(stat(`${task}/root${tree.path}`, { bigint: true }));
  return theirs !== null && inodeOf(theirs) === tree.inode;
}

/** `R`, `S`, `Z`, …; null when the process has gone, or only its exit status is left. */
async function stateOf(pid: number): Promise<string | null> {
  const state = (await processStat(pid))?.state ?? null;
  if (state !== 'Z') return state;
  const tasks = await unlessGone(readdir(`/proc/${pid}/task`));
  return (tasks?.length ?? 0) > 1 ? state : null;
}

/** The result, or null when the process or file has vanished meanwhile. */
async function unlessGone<T>(call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'ENOTDIR'].some((code) => isErrno(error, code))) return null;
    throw error;
  }
}
