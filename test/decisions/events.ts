/** What operators, nodes and disks do in the stories of stories.ts. */
import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

import { ClassicLevel } from 'classic-level';
import { onTestFinished } from 'vitest';

import { decideToRollBack } from '../../activities/control/record-decision.ts';
import { Sealed } from '../../activities/members/adapters/member-adapter.ts';
import { fail } from '../../core/errors.ts';
import { contractVersion } from '../../core/ids.ts';
import { lossNames, sides, type Side } from '../../core/migration/losses.ts';
import { writeFence } from '../../storage/binding/fences/fence-file.ts';
import { adoptStorage } from '../../storage/binding/migration/adoption.ts';
import { beginStep } from '../../storage/binding/migration/step-guard.ts';
import { writeStamp } from '../../storage/binding/record/generation-stamp.ts';
import { appendJournal } from '../../storage/binding/record/journal.ts';
import { appendOf, snapshotOf } from '../../storage/testing/conformance-env.ts';
import type { ModelMutation } from '../../storage/testing/state-model.ts';
import { attemptOf, replica } from '../activities/steps/machine-driver.ts';
import { firstWrites, laterWrite } from '../activities/steps/two-disks.ts';
import { families, type Machine } from './machine.ts';
import type { Events } from './stories.ts';

export function remove(path: string): void {
  rmSync(path, { recursive: true, force: true });
}

export function replace(path: string, from: string): void {
  remove(path);
  renameSync(from, path);
}

export function put(path: string, content: string | Buffer = 'text'): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

function below(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) =>
    join(directory, name),
  );
}

export function fileOf(m: Machine, side: Side, pattern: RegExp): string {
  const file = m
    .paths(side)
    .flatMap((path) => below(m.locate(side, path)))
    .find((path) => pattern.test(path));
  if (file === undefined) throw new Error(`the ${side} has no ${pattern}`);
  return file;
}

/** Runs `happen` before each opening of such a file. It may throw, as a failing disk does. */
export function beforeOpening(
  m: Machine,
  pattern: RegExp,
  happen: (mode: string) => unknown,
): void {
  const { open } = { ...m.files };
  m.hasOtherState = true;
  m.files.open = async (path, mode, how) => {
    if (pattern.test(path)) await happen(mode);
    return open(path, mode, how);
  };
}

export function systemError(code: string): Error {
  return Object.assign(new Error(code), { code, errno: -1, syscall: 'open' });
}

export function failWrites(m: Machine, pattern: RegExp, code = 'EIO'): void {
  beforeOpening(m, pattern, (mode) => {
    if (mode !== 'read') throw systemError(code);
  });
}

function failReads(m: Machine, side: Side, error: () => Error): void {
  beforeOpening(m, new RegExp(`^${m.disk(side)}.*log_meta$`), () => Promise.reject(error()));
}

export async function lock(m: Machine, path: string): Promise<void> {
  m.hasOtherState = true;
  const held = await m.files.lock(path, 'exclusive');
  if ('holder' in held) throw new Error(`${held.holder} has locked ${path}`);
  onTestFinished(() => held.release());
}

/** Names each event once for each side, as in `target is unmounted`. */
export function ofSides<M extends Machine>(
  happenings: Readonly<Record<string, (m: M, side: Side) => unknown>>,
): Events<M> {
  return Object.fromEntries(
    sides.flatMap((side) =>
      Object.entries(happenings).map(([name, happen]) => [
        `${side} ${name}`,
        (m: M) => happen(m, side),
      ]),
    ),
  );
}

/** Writes as a node that is configured for this side, even if the side's own copy is parked. */
async function writeAtPaths(
  m: Machine,
  side: Side,
  writes: (last: bigint) => ModelMutation[],
): Promise<void> {
  const instance = await families.open(m[side], 'read-write', { files: m.files });
  await m.apply(instance, writes(instance.state().lastIndex));
  await instance.close();
}

const diskEvents = ofSides({
  'is written': (m, side) =>
    m.write(side, (last) => [{ ...appendOf(last, 3, 3n), meta: { term: 3n } }]),
  'loses an entry': (m, side) => m.write(side, (last) => [{ truncate: { lastKept: last - 1n } }]),
  'is cut by a new leader': (m, side) =>
    m.write(side, () => [{ meta: { term: 3n }, truncate: { lastKept: 5n } }, appendOf(5n, 1, 3n)]),
  'takes a snapshot': (m, side) =>
    m.write(side, (last) => {
      const { meta, files } = snapshotOf(last, 'all');
      const snapshot = { meta: { ...meta, lastIncludedTerm: 2n }, files };
      return [{ snapshot, truncate: { firstKept: last + 1n } }];
    }),
  // No node starts with a gap between its snapshot and its log.
  'gets a gap': (m, side) => m.write(side, () => [{ truncate: { firstKept: 8n } }]),
  // Only its digest shows this.
  'is altered': (m, side) =>
    m.write(side, () => [{ meta: { auxiliary: new Map([['key', Buffer.from(side)]]) } }]),
  'starts empty': (m, side) => m.write(side, () => [...firstWrites, laterWrite], 'create'),
  'is locked': async (m, side) => {
    m.hasOtherState = true;
    const node = await m.open(side, 'read-write');
    onTestFinished(() => node.close());
  },
  // A bit of its first entry flips, which only a full read finds.
  rots: (m, side) => {
    const segment = fileOf(m, side, /log_(inprogress_)?0+1(_|$)/);
    const bytes = readFileSync(segment);
    bytes.writeUInt8(bytes.readUInt8(25) ^ 1, 25);
    put(segment, bytes);
  },
  'is unreadable': (m, side) => put(fileOf(m, side, /log_meta$|raft\.db$/)),
  'loses raft.db': (m, side) => remove(fileOf(m, side, /raft\.db$/)),
  'loses its stamp': (m, side) => remove(fileOf(m, side, /generation\.json$/)),
  'loses its snapshot': (m, side) => remove(fileOf(m, side, /snapshot_\d+$/)),
  'loses a snapshot file': (m, side) => remove(fileOf(m, side, /\/data$/)),
  'gets an unlisted file': (m, side) => put(`${fileOf(m, side, /snapshot_\d+$/)}/unlisted`),
  'gets a stray file': (m, side) => put(`${m.locate(side)}/backup`, Buffer.alloc(100_000)),
  'gets peers.json': (m, side) => put(`${m.locate(side)}/peers.json`),
  'gets a foreign stamp': (m, side) =>
    writeStamp(m.files, m.locate(side), { replica: { ...replica, member: 'm2' }, generation: 9 }),
  'gets a newer stamp': (m, side) =>
    writeStamp(m.files, m.locate(side), { replica, generation: 99 }),
  'gets an older stamp': (m, side) => {
    remove(fileOf(m, side, /generation\.json$/));
    return writeStamp(m.files, m.locate(side), { replica, generation: 0 });
  },
  'gets a foreign fence': async (m, side) => {
    const [path = ''] = m.paths(side);
    put(path);
    await writeFence(m.files, path, {
      replica: 'c1/m2',
      migration: 'theirs',
      parked: `${path}-parked`,
      holds: 'nothing',
    });
  },
  'is private': (m, side) => m.paths(side).forEach((path) => chmodSync(path, 0o700)),
  'is deleted': (m, side) => m.paths(side).forEach((path) => remove(m.locate(side, path))),
  'is emptied': (m, side) =>
    m
      .paths(side)
      .flatMap((path) => below(m.locate(side, path)))
      .filter((path) => !path.endsWith('generation.json'))
      .forEach(remove),
  'loses its fences': (m, side) => m.paths(side).forEach((path) => rmSync(path)),
  'is unfenced by hand': (m, side) =>
    m.paths(side).forEach((path) => replace(path, m.locate(side, path))),
  'is unmounted': (m, side) => {
    renameSync(m.disk(side), `${m.root}/unmounted-${side}`);
    mkdirSync(m.disk(side));
  },
  'is mounted': (m, side) => replace(m.disk(side), `${m.root}/unmounted-${side}`),
  'is backed up': (m, side) =>
    cpSync(m.disk(side), `${m.root}/backup-${side}`, { recursive: true }),
  'is restored': (m, side) => replace(m.disk(side), `${m.root}/backup-${side}`),
  'is restored over its fences': (m, side) =>
    m.paths(side).forEach((path) => {
      rmSync(path);
      cpSync(m.locate(side, path), path, { recursive: true });
    }),
  'gets five entries at its paths': (m, side) =>
    writeAtPaths(m, side, (last) => [{ ...appendOf(last, 5, 3n), meta: { term: 3n } }]),
  'gets an entry of term 4 at its paths': (m, side) =>
    writeAtPaths(m, side, (last) => [{ ...appendOf(last, 1, 4n), meta: { term: 4n } }]),
  'gets an entry of term 2 at its paths': (m, side) =>
    writeAtPaths(m, side, (last) => [appendOf(last, 1, 2n)]),
  'gets another last entry at its paths': (m, side) =>
    writeAtPaths(m, side, (last) => [
      { truncate: { lastKept: last - 1n }, meta: { term: 4n } },
      appendOf(last - 1n, 2, 4n),
    ]),
  'is unreadable at its paths': (m, side) => put(`${m.paths(side)[0]}/log_meta`),
  'is stamped': (m, side) => writeStamp(m.files, m.locate(side), { replica, generation: 2 }),
  'loses its marker': (m, side) => remove(`${m.paths(side)[0]}.quorumshift-m1-location`),
  'runs out of descriptors': (m, side) => failReads(m, side, () => systemError('EMFILE')),
  'reads differently each time': (m, side) => {
    let reads = 0;
    failReads(m, side, () => new Error(`torn read ${(reads += 1)}`));
  },
  'can be opened only once': (m, side) => {
    let opened = 0;
    beforeOpening(m, new RegExp(`^${m.disk(side)}.*log_meta$`), () => {
      if ((opened += 1) > 1) throw systemError('EIO');
    });
  },
  'keeps readers out': (m, side) =>
    failReads(m, side, () =>
      fail('instance.locked', { action: 'open', instance: side, holder: 'its node' }),
    ),
  'has no room until it is deleted': (m, side) =>
    beforeOpening(m, /fence\.tmp$/, () => {
      if (below(m.disk(side)).some((path) => path.includes('.trash-'))) throw systemError('ENOSPC');
    }),
  'takes no writes': (m, side) => failWrites(m, new RegExp(`^${m.disk(side)}`)),
});

/** Leaves the migration as a release without markers, outlines and digest versions did. */
function asEarlierRelease({ root, store, record }: Machine): void {
  below(root)
    .filter((path) => /(-location|locations\.json)$/.test(path))
    .forEach(remove);
  for (const { info } of record?.migration?.results ?? [])
    for (const key of ['sourceState', 'from', 'generation', 'digestVersion']) delete info[key];
  put(store.directory.record, JSON.stringify(record));
}

function answerWith(m: Machine, error: Error): void {
  m.hasOtherState = true;
  m.memberAdapter = () => ({ view: () => Promise.reject(error), transferLeadership: null });
}

function hook(m: Machine, name: string, script: string): void {
  m.world.hooks[name] = { exec: ['sh', '-c', script] };
}

function request({ world }: Machine, more: Machine['world']['request']): void {
  world.request = { ...world.request, ...more };
}

function approve(m: Machine, other: object = {}): void {
  const { digest = '', generation = 0 } = m.record?.migration?.proof ?? {};
  request(m, { approved: { digest, generation, ...other }, notAfterMs: 1000 });
}

export const events: Events = {
  ...diskEvents,
  ...Object.fromEntries(
    lossNames.map((loss) => [
      `accept ${loss}`,
      (m: Machine) => m.perform({ kind: 'accept', loss, ...m.nextToken() }),
    ]),
  ),
  rollback: (m) => m.perform({ kind: 'rollback', ...m.nextToken() }),
  cancel: (m) => m.perform({ kind: 'forward', ...m.nextToken() }),
  'automatic rollback': async (m) => {
    const { context, world } = m;
    const decision = {
      contractVersion,
      agentId: context.agentId,
      replica,
      migrationId: world.migrationId,
      by: 'quorumshift',
      reason: 'a test',
    };
    const { view } = await decideToRollBack(
      context,
      { ...decision, ...m.nextToken() },
      attemptOf(1),
    );
    world.memory = { ...world.memory, view };
  },
  adopt: ({ store, files, root, context }) =>
    adoptStorage(store, {
      findHolders: context.findHolders,
      files,
      families,
      stateDir: `${root}/state`,
      by: 'operator',
      reason: 'a test',
    }),
  'second migration': ({ world }) =>
    Object.assign(world, { migrationId: 'm2', memory: { view: null, step: 0, ended: false } }),
  // As an attempt that is killed after its checks.
  'finalize begins': (m) =>
    beginStep(m.store, {
      migrationId: 'm1',
      phase: 'finalize',
      token: { ...m.nextToken(), attempt: 1 },
    }),
  'journal is damaged': ({ store: { directory } }) =>
    put(directory.journal, `damaged\n${readFileSync(directory.journal, 'utf8')}`),
  'another migration found damage': async ({ files, store }) => {
    for (const event of ['target-damaged', 'source-written', 'delete-source'])
      await appendJournal(files, store.directory.journal, { event, migration: 'm0' });
  },
  'earlier release': asEarlierRelease,
  'journal takes no writes': (m) => failWrites(m, /journal/),

  approve: (m) => approve(m),
  'approve another digest': (m) => approve(m, { digest: '0'.repeat(64) }),
  'approve another generation': (m) => approve(m, { generation: 7 }),
  'allow unhealthy-node': (m) => request(m, { site: { allow: ['unhealthy-node'] } }),
  'only if absent': (m) => request(m, { onlyIfAbsent: true }),
  'start again': (m) => request(m, { startsAgain: true }),
  'no wait': (m) => request(m, { followsValidation: true }),
  retry: ({ world }) => (world.attempt += 1),
  'a step is lost': (m) => m.nextToken(),
  'a second passes': ({ world }) => (world.nowMs += 1000),
  'clock is set back': ({ world }) => (world.nowMs -= 1),

  'shared store is open': async (m) => {
    m.hasOtherState = true;
    const store = new ClassicLevel(`${m.root}/data/shared/votes`);
    await store.open();
    onTestFinished(() => store.close());
  },
  'node runs on its source': (m) => (m.world.nodeRuns = m.disk('source')),
  'node runs': ({ world }) => (world.nodeRuns = true),
  'node is silent': (m) => answerWith(m, new Error('no answer')),
  'node is sealed': (m) => answerWith(m, new Sealed('sealed')),
  'hooks note their URIs': (m) => {
    const uris = ['LOG', 'SOURCE', 'TARGET'].map((name) => `$QUORUMSHIFT_${name}_URI`).join(' ');
    for (const name of ['stop', 'repoint', 'start', 'probe'])
      hook(m, name, `printf %s "${uris}" >${m.root}/uris`);
  },
  'probe is broken': (m) => hook(m, 'probe', 'false'),
  'start is broken': (m) => hook(m, 'start', 'false'),
  'stop is broken': (m) => hook(m, 'stop', 'false'),
  'start ruins the source': (m) =>
    hook(m, 'start', `echo >'${m.paths('source')[0]}/log_meta'; false`),
};
