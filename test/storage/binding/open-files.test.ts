import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { chown, mkdir, mkdtemp, rename, rm, unlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  describeHolders,
  findHolders,
  type LookOptions,
} from '../../../storage/binding/fences/open-files.ts';
import { mayMount } from '../../setup/may-mount.ts';

const passOver: LookOptions = { mayNotLook: 'pass-over' };

/** Maps the file, closes its descriptor, and stays. */
const mapAndStay = `
  const koffi = require('koffi');
  const fs = require('node:fs');
  const mmap = koffi.load('libc.so.6')
    .func('void *mmap(void *address, size_t length, int prot, int flags, int fd, int64 offset)');
  const fd = fs.openSync(process.argv[1], 'r+');
  globalThis.kept = mmap(null, 4096, 3, 1, fd, 0);
  fs.closeSync(fd);
`;
/** PR_SET_DUMPABLE: from now on only root may look at the process. */
const hideFromOthers = `
  require('koffi').load('libc.so.6')
    .func('int prctl(int option, ulong value, ulong, ulong, ulong)')(4, 0, 0, 0, 0);
`;
const openAndStay = `globalThis.kept = require('node:fs').openSync(process.argv[1], 'r+');`;
const stay = `process.stdout.write('ready'); setInterval(() => {}, 1000);`;

/** An ordinary user. */
const nobody = 65534;

let root: string;
let tree: string;
let children: ChildProcess[];

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'open-files-'));
  tree = join(root, 'log');
  children = [];
  await mkdir(join(tree, 'below'), { recursive: true });
  await mkdir(join(root, 'logs'));
  await writeFile(join(tree, 'below', 'file'), Buffer.alloc(4096));
  await writeFile(join(root, 'logs', 'file'), 'beside');
});

afterEach(async () => {
  for (const child of children) {
    child.kill('SIGKILL');
    if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  }
  await rm(root, { recursive: true });
});

async function begin(script: string, argument: string, cwd?: string): Promise<number> {
  const options = cwd === undefined ? {} : { cwd };
  const started = spawn(process.execPath, ['-e', script + stay, argument], {
    ...options,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(started);
  await once(started.stdout, 'data');
  return started.pid ?? -1;
}

/** In a mount namespace of its own, after `setUp`, a shell script that has the tree as $0. */
async function beginInContainer(setUp: string, script: string, argument: string): Promise<number> {
  const node = [process.execPath, '-e', script + stay, argument];
  const shell = ['sh', '-ec', `${setUp}; exec "$@"`, tree, ...node];
  const started = spawn('unshare', ['--mount', '--propagation', 'private', ...shell], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(started);
  await once(started.stdout, 'data');
  return started.pid ?? -1;
}

async function holders(): Promise<{ pid: number; what: string; path: string }[]> {
  const found = await findHolders([tree]);
  return found.map(({ pid, what, path }) => ({ pid, what, path }));
}

/** The paths to search. The rename happens when the tree has been listed for the first time. */
function renamingAfterListing(from: string, to: string): string[] {
  const moves = [() => renameSync(from, to)];
  return Object.assign([tree], {
    *[Symbol.iterator](): Generator<string> {
      yield tree;
      moves.pop()?.();
    },
  });
}

describe('looking for open files [CUT-7]', () => {
  it('nothing held, or nothing there, has no holders', async () => {
    await begin(openAndStay, join(root, 'logs', 'file'), join(root, 'logs'));
    expect(await holders()).toEqual([]);
    expect(await findHolders([join(root, 'absent')])).toEqual([]);
  });

  it('finds a descriptor, and names the program that holds it without its arguments', async () => {
    const path = join(tree, 'below', 'file');
    const pid = await begin(openAndStay, path);
    const [found] = await findHolders([tree]);
    expect(found).toMatchObject({ pid, what: 'descriptor', path });
    expect(found?.command).toBe(process.execPath);
    expect(
      describeHolders(
        [found, found, found, found, found, found].filter((holder) => holder != null),
      ),
    ).toMatch(/^pid \d+ \(.*\): descriptor .*; and 1 more$/s);
  });

  it('finds a descriptor after the directory was parked under another name', async () => {
    const pid = await begin(openAndStay, join(tree, 'below', 'file'));
    const parked = join(root, 'log.parked');
    await rename(tree, parked);
    tree = parked;
    const path = join(parked, 'below', 'file');
    expect(await holders()).toEqual([{ pid, what: 'descriptor', path }]);
  });

  it('finds a descriptor of a file that was unlinked', async () => {
    const path = join(tree, 'below', 'file');
    const pid = await begin(openAndStay, path);
    await unlink(path);
    expect(await holders()).toEqual([{ pid, what: 'descriptor', path: `${path} (deleted)` }]);
  });

  it('names no holder of an inode that has left the tree during the search, but all others', async () => {
    const [leaving, staying] = [join(tree, 'leaving'), join(tree, 'below', 'file')];
    await writeFile(leaving, '');
    await begin(openAndStay, leaving);
    const pid = await begin(openAndStay, staying);
    // A rename has the effect of a reused inode number, on every file system.
    const paths = renamingAfterListing(leaving, join(root, 'logs', 'unrelated'));
    expect(await findHolders(paths)).toMatchObject([{ pid, path: staying }]);
  });

  it('finds a descriptor if the directory is renamed during the search', async () => {
    const pid = await begin(openAndStay, join(tree, 'below', 'file'));
    const paths = renamingAfterListing(tree, join(root, 'log.parked'));
    expect(await findHolders(paths)).toMatchObject([{ pid }]);
  });

  it('finds a mapping whose descriptor is closed', async () => {
    const path = join(tree, 'below', 'file');
    const pid = await begin(mapAndStay, path);
    expect(await holders()).toEqual([{ pid, what: 'mapping', path }]);
  });

  it('finds a working directory, of the tree itself or below', async () => {
    const pids = [await begin('', '', tree), await begin('', '', join(tree, 'below'))];
    const found = await holders();
    expect(new Set(found.map(({ pid }) => pid))).toEqual(new Set(pids));
    expect(found.map(({ what }) => what)).toEqual(['cwd', 'cwd']);
  });

  it.runIf(mayMount())('other files at the same path in a container are not held', async () => {
    const path = join(tree, 'below', 'file');
    const other = `mount --bind "$0s" "$0"; mkdir -p "$0/below"; echo other > "${path}"`;
    const unlinkIt = `require('node:fs').unlinkSync(process.argv[1]);`;
    await beginInContainer(other, `${openAndStay} process.chdir('${tree}');`, path);
    await beginInContainer(other, mapAndStay, path);
    await beginInContainer(other, openAndStay + unlinkIt, path);
    expect(await holders()).toEqual([]);
  });

  it.runIf(mayMount())('a container that has the same tree holds an unlinked file', async () => {
    const path = join(tree, 'below', 'file');
    const pid = await beginInContainer('mount --bind "$0" "$0"', openAndStay, path);
    await unlink(path);
    expect(await holders()).toEqual([{ pid, what: 'descriptor', path: `${path} (deleted)` }]);
  });

  it('finds nothing once the holder is gone', async () => {
    await begin(openAndStay, join(tree, 'below', 'file'));
    const [holder] = children;
    holder?.kill('SIGKILL');
    if (holder !== undefined) await once(holder, 'exit');
    expect(await holders()).toEqual([]);
  });

  it('a process that may not be looked at is passed over only while no file is open', async () => {
    const path = join(tree, 'below', 'file');
    if (process.getuid?.() === 0) {
      for (const owned of [root, tree, join(tree, 'below'), path])
        await chown(owned, nobody, nobody);
    }
    expect(await asAnybody([tree])).toBe('nobody holds a file\n');
    await begin(hideFromOthers + openAndStay, path);
    expect(await asAnybody([tree])).toMatch(/process that the agent cannot inspect.*below\/file/);
    expect(await asAnybody([tree], { inUse: true })).toBe('nobody holds a file\n');
  });

  it('refuses, naming processes, where the kernel does not tell about files either', async () => {
    const refusal = /^fence.cannot-look .*pid \d+ \(.* cannot be inspected.*EACCES/s;
    expect(await asAnybody(['/etc/passwd'])).toMatch(refusal);
    expect(await asAnybody(['/etc/passwd'], { inUse: true })).toMatch(refusal);
    expect(await asAnybody(['/etc/passwd'], passOver)).toBe('nobody holds a file\n');
  });
});

/** What an agent finds that is not root. */
function asAnybody(paths: readonly string[], options: Partial<LookOptions> = {}): Promise<string> {
  const module = new URL('../../../storage/binding/fences/open-files.js', import.meta.url).href;
  const given = JSON.stringify({ mayNotLook: 'refuse', ...options });
  const script = `
    const { findHolders, describeHolders } = await import(${JSON.stringify(module)});
    if (process.getuid() === 0) {
      process.setgroups([]); process.setgid(${nobody}); process.setuid(${nobody});
    }
    await findHolders(${JSON.stringify(paths)}, ${given}).then(
      (holders) => console.log(describeHolders(holders) || 'nobody holds a file'),
      (error) => console.log(error.code, error.message));`;
  return outputOf(['--input-type=module', '-e', script]);
}

async function outputOf(args: string[]): Promise<string> {
  const started = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  let text = '';
  started.stdout.on('data', (piece: Buffer) => {
    text += piece.toString();
  });
  await once(started, 'close');
  return text;
}
