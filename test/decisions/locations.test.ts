/** The checks of fences and of locations. */
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';

import { describe, expect, test } from 'vitest';

import { fail } from '../../core/errors.ts';
import { writeFence } from '../../storage/binding/fences/fence-file.ts';
import { urisBehindFences } from '../../storage/binding/fences/find-fenced-instance.ts';
import {
  guardPath,
  isReusable,
  removeGuards,
} from '../../storage/binding/fences/guarded-directory.ts';
import { sharedPaths } from '../../storage/binding/fences/in-place.ts';
import {
  fencePath,
  isUntouched,
  moveToTrash,
  prepareFence,
  reservePath,
  restoreFence,
  unfencePath,
} from '../../storage/binding/fences/path-fence.ts';
import { checkCarried } from '../../storage/binding/locations/access-checks.ts';
import { requireUnderRoots } from '../../storage/binding/locations/allowed-roots.ts';
import { snapshotLeftBehind } from '../../storage/binding/locations/external-snapshot.ts';
import { requireRecognised } from '../../storage/binding/locations/former-location.ts';
import { missingStorage, missingVote } from '../../storage/binding/locations/missing-storage.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { lies } from '../storage/binding/small-instance.ts';
import { emptyMachine, expectRefusal } from './empty-machine.ts';
import { put, remove } from './events.ts';
import { families, type Machine } from './machine.ts';

const where = { files, families };

describe('a fence never replaces data, or another owner’s fence [CUT-7]', () => {
  const owner = { replica: 'c1/m1', migration: 'm1' };
  const otherFences = {
    fence: {},
    'empty fence': { holds: 'nothing' },
    'fence of c1/m2': { replica: 'c1/m2' },
    'fence of m2': { migration: 'm2' },
  } as const;
  type Kind = 'absent' | 'data' | 'file' | 'stale fence' | keyof typeof otherFences;

  async function arrange(
    { root }: Machine,
    ...kinds: readonly Kind[]
  ): Promise<{ path: string; parked: string }> {
    const [path, parked] = [`${root}/a`, `${root}/a.quorumshift-m1`];
    for (const [i, kind] of kinds.entries()) {
      const name = i === 0 ? path : parked;
      const fence = { ...owner, parked, holds: 'directory' } as const;
      if (kind === 'data') put(`${name}/state`, 'A');
      else if (kind === 'file') put(name);
      else if (kind === 'stale fence')
        await writeFence(files, name, { ...fence, parked: `${parked}0` });
      else if (kind !== 'absent') await writeFence(files, name, { ...fence, ...otherFences[kind] });
    }
    return { path, parked };
  }

  const calls = { fencePath, reservePath, unfencePath, restoreFence, prepareFence };

  test.for<[keyof typeof calls, Kind, Kind]>([
    ['fencePath', 'data', 'data'],
    ['fencePath', 'data', 'file'],
    ['fencePath', 'absent', 'data'],
    ['fencePath', 'fence', 'absent'],
    ['fencePath', 'empty fence', 'file'],
    ['fencePath', 'fence of c1/m2', 'data'],
    ['fencePath', 'fence of m2', 'data'],
    ['fencePath', 'stale fence', 'data'],
    ['reservePath', 'data', 'absent'],
    ['reservePath', 'file', 'absent'],
    ['reservePath', 'absent', 'data'],
    ['unfencePath', 'data', 'data'],
    ['unfencePath', 'absent', 'absent'],
    ['unfencePath', 'absent', 'file'],
    ['unfencePath', 'fence', 'absent'],
    ['unfencePath', 'file', 'data'],
  ])('%s refuses with %s at the path and %s beside it', async ([call, ...kinds]) => {
    const m = emptyMachine();
    const place = await arrange(m, ...kinds);
    await expectRefusal(m, 'fence.unexpected', () => calls[call](files, place, owner));
  });

  test.for<[keyof typeof calls, Kind, Kind, string]>([
    ['fencePath', 'data', 'empty fence', 'fence, instance A'],
    ['fencePath', 'data', 'fence of c1/m2', 'fence, instance A'],
    ['fencePath', 'data', 'fence of m2', 'fence, instance A'],
    ['restoreFence', 'absent', 'data', 'fence, instance A'],
    ['restoreFence', 'absent', 'absent', 'absent, absent'],
    ['restoreFence', 'file', 'data', 'a foreign file, instance A'],
    ['prepareFence', 'data', 'absent', 'instance A, fence'],
    ['prepareFence', 'absent', 'absent', 'absent, absent'],
    ['prepareFence', 'data', 'file', 'instance A, a foreign file'],
  ])('%s turns %s and %s into %s, and may be repeated', async ([call, at, beside, expected]) => {
    const place = await arrange(emptyMachine(), at, beside);
    for (let run = 0; run < 2; run += 1) await calls[call](files, place, owner);
    expect(`${await lies(files, place.path)}, ${await lies(files, place.parked)}`).toBe(expected);
    expect(await isUntouched(files, place)).toBe(expected === 'absent, absent');
  });

  test('a parked name must be beside its path', async () => {
    const { path } = await arrange(emptyMachine(), 'data');
    for (const parked of [path, `${path}/inner`])
      await expect(fencePath(files, { path, parked }, owner)).rejects.toThrow('beside its path');
  });

  test('only a directory is moved to the trash', async () => {
    const m = emptyMachine();
    const { path, parked } = await arrange(m, 'absent', 'file');
    await expectRefusal(m, 'fence.unexpected', () => moveToTrash(files, { parked, trash: path }));
  });

  test.for<[Kind, Kind]>([
    ['fence', 'absent'],
    ['empty fence', 'data'],
  ])('%s beside %s gets no guards', async (kinds) => {
    const { path } = await arrange(emptyMachine(), ...kinds);
    await guardPath(files, path, { guardNames: ['raft.db'], sideFiles: new Map() });
    expect(await lies(files, path)).toBe('fence');
  });

  test('guards are removed only for their own replica, and only they are', async () => {
    const { path } = await arrange(emptyMachine(), 'fence', 'data');
    await guardPath(files, path, { guardNames: ['raft.db'], sideFiles: new Map() });
    expect(await isReusable(files, path, 'c1/m2')).toBe(false);
    put(`${path}/own`, 'x'.repeat(readFileSync(`${path}/raft.db`).length));
    await removeGuards(files, path, 'c1/m2');
    expect(await files.list(path)).toHaveLength(3);
    await removeGuards(files, path, 'c1/m1');
    expect(await files.list(path)).toEqual(['own']);
  });

  test('a fence leads to its data, unless that was deleted [CUT-9]', async () => {
    const { path, parked } = await arrange(emptyMachine(), 'fence', 'data');
    const uris = families.expand(`sqlite://${path}`);
    expect(await urisBehindFences(where, uris)).toEqual(families.expand(`sqlite://${parked}`));
    await writeFence(files, path, { ...owner, parked, holds: 'deleted' });
    expect(await urisBehindFences(where, uris)).toBeNull();
  });
});

describe('a location', () => {
  test.for([
    ['local:///a', 'sqlite:///a', ['/a']],
    ['sqlite:///a', 'local:///a', ['/a']],
    ['local:///a', 'sqlite:///b', undefined],
    ['sqlite:///b', 'local:///a', undefined],
    ['sqlite:///a/log', 'local:///a', undefined],
    ['sqlite:///a/b', 'sqlite:///a', undefined],
    ['local:///a/log', 'local:///a', undefined],
    ['local:///a', 'local:///a/log', undefined],
    ['memory://a', 'memory://b', undefined],
  ] as const)('of %s and %s is shared at %j [CUT-15]', ([from, to, paths]) => {
    expect(
      sharedPaths(families, { source: families.expand(from), target: families.expand(to) })?.paths,
    ).toEqual(paths);
  });

  test('outside the roots is refused, also through a link', async () => {
    const m = emptyMachine();
    mkdirSync(`${m.root}/data`);
    symlinkSync(m.root, m.disk('target'));
    await expectRefusal(m, 'path.not-allowed', () =>
      requireUnderRoots({ ...where, roots: [`${m.root}/data`] }, [m.target]),
    );
  });

  test('with only a stamp and lost+found has lost its storage [CUT-14]', async () => {
    const m = emptyMachine();
    for (const name of ['lost+found', 'quorumshift-generation.json', 'log_meta']) {
      expect(await missingStorage(where, m.source)).toContain('missing or empty');
      put(`${m.locate('source')}/${name}`);
    }
    expect(await missingStorage(where, m.source)).toBeNull();
    symlinkSync(`${m.root}/unmounted`, m.disk('target'));
    expect(await missingStorage(where, families.expand(`sqlite://${m.disk('target')}`))).toContain(
      'missing or empty',
    );
    expect(await missingStorage(where, families.expand('memory://a'))).toBeNull();
  });

  test('of the vote must exist if it is on a disk of its own [CUT-14]', async () => {
    const { root, source, target } = emptyMachine({ sharesVote: 'target' });
    for (const uris of [source, target]) expect(await missingVote(where, uris)).toBeNull();
    const apart = { ...source, meta: `local://${root}/vote` };
    expect(await missingVote(where, apart)).toBe(`${root}/vote is missing`);
    mkdirSync(`${root}/vote`);
    expect(await missingVote(where, apart)).toBeNull();
  });

  test('without the source’s vault.db is reported [FAM-12]', async () => {
    const m = emptyMachine({ from: 'boltdb', to: 'wal', hasVaultDb: true });
    const other = `${m.disk('target')}/vault.db`;
    expect(await snapshotLeftBehind(where, m)).toBeNull();
    put(m.vaultDb);
    for (const content of ['', 'older']) {
      expect(await snapshotLeftBehind(where, m)).toMatchObject({
        isMissing: true,
        reason: expect.stringContaining('uninitialized'),
      });
      put(other, content);
    }
    expect(await snapshotLeftBehind(where, m)).toMatchObject({
      isMissing: false,
      reason: expect.stringContaining('older'),
    });
    remove(other);
    symlinkSync(m.vaultDb, other);
    expect(await snapshotLeftBehind(where, m)).toBeNull();
  });

  test('on a file system without ACLs is refused by its own name', async () => {
    const { root, source, target } = emptyMachine();
    const giveAccess = (instance: string): Promise<void> =>
      Promise.reject(fail('instance.acl-not-carried', { instance, reason: 'ENOTSUP' }));
    const access = { uid: 0, gid: 0, mode: 0o700, named: {} };
    await expect(
      checkCarried({ families, files: { ...files, giveAccess } }, { source, target, access }),
    ).rejects.toThrow(`the file system of ${root} refuses them`);
    expect(await files.list(root)).toEqual([]);
  });

  test('must carry the source’s ACLs, and should carry its attributes', async () => {
    const m = emptyMachine();
    const check = (more: object): Promise<string[]> =>
      checkCarried(where, {
        source: m.source,
        target: m.target,
        access: {
          uid: process.getuid?.() ?? 0,
          gid: process.getgid?.() ?? 0,
          mode: 0o700,
          ...more,
        },
      });
    await expectRefusal(m, 'instance.acl-not-carried', () =>
      check({ lost: [{ kind: 'acl', name: 'ann', path: '/a' }] }),
    );
    expect(await check({ lost: [{ kind: 'attribute', name: 'user.a', path: '/a' }] })).toEqual([
      expect.stringContaining('attribute user.a of /a'),
    ]);
    expect(await check({ attributes: { file: { 'unknown.a': '00' } } })).toEqual([
      expect.stringContaining('cannot be set'),
    ]);
  });
});

test('the disk of a deleted primary is recognized by its fence alone', async () => {
  const m = emptyMachine();
  const [path = ''] = m.paths('source');
  const former = { ref: { family: 'local', uris: m.source, parkedTag: null }, wasPrimary: true };
  const check = () => requireRecognised(m.store, families, former);
  mkdirSync(dirname(path), { recursive: true });
  await expectRefusal(m, 'mirror.location-missing', check);
  const fence = { replica: 'c1/m1', migration: 'm1', parked: `${path}.quorumshift-m1` };
  await writeFence(files, path, { ...fence, holds: 'deleted' });
  await expect(check()).resolves.toBeUndefined();
});
