/** The checks of the binding record, each called directly. */
import { appendFileSync, existsSync, readFileSync, symlinkSync } from 'node:fs';

import { describe, expect, test } from 'vitest';

import { decideRollback } from '../../storage/binding/migration/decisions.ts';
import {
  holdRecovery,
  recoveryClaim,
  recoveryOf,
  rescuer,
  wasRescued,
} from '../../storage/binding/migration/operator-recovery.ts';
import {
  firstLease,
  ownReplica,
  type Owned,
  type OwnRequest,
} from '../../storage/binding/migration/replica-lease.ts';
import {
  beginStep,
  requireCaller,
  type StepClaim,
  type StepGuard,
} from '../../storage/binding/migration/step-guard.ts';
import { readHolder, writeHolder } from '../../storage/binding/record/holder-file.ts';
import { lastMark, requireMark } from '../../storage/binding/record/journal-mark.ts';
import { journalSummary } from '../../storage/binding/record/journal-summary.ts';
import { appendJournal, verifyJournal } from '../../storage/binding/record/journal.ts';
import { requireUnnamed } from '../../storage/binding/record/named-instances.ts';
import { requireFamilies } from '../../storage/binding/record/record-families.ts';
import { readLedger, writeLedger } from '../../storage/binding/record/side-file-ledger.ts';
import { FamilyRegistry } from '../../storage/family-registry.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { recordStoreOf } from '../activities/steps/machine-invariants.ts';
import { emptyMachine, expectRefusal } from './empty-machine.ts';
import { beforeOpening, failWrites, systemError, put, remove } from './events.ts';
import { families, type Machine } from './machine.ts';

const where = { files, families };
const done = { outcome: 'done', info: {} } as const;

function own({ store, input }: Machine, more: Partial<OwnRequest> = {}): Promise<Owned> {
  const request = {
    families,
    input,
    inputDigest: 'a'.repeat(64),
    agentId: '5f6c8c1e-6a53-4c56-9a57-1f1d0f0d2a01',
    claim: 'first',
    expectedLease: 0,
  };
  return ownReplica(store, { ...request, mode: 'stopped', naming: (write) => write(), ...more });
}

async function owned(): Promise<Machine> {
  const m = emptyMachine();
  await own(m);
  return m;
}

/** @param token as `lease.step.attempt` */
function claim(token: string, more: Partial<StepClaim> = {}): StepClaim {
  const [lease = 0, step = 0, attempt = 0] = token.split('.').map(Number);
  return { migrationId: 'm1', phase: 'stop', token: { lease, step, attempt }, ...more };
}

async function begin({ store }: Machine, given: StepClaim): Promise<StepGuard> {
  const begun = await beginStep(store, given);
  if ('done' in begun) throw new Error('the step has a result already');
  return begun.guard;
}

/** Records every step of a program upgrade. The last has the token 1.5.1. */
async function ended(): Promise<Machine> {
  const m = emptyMachine();
  await own(m, { mode: 'binary' });
  for (const [i, phase] of (['stop', 'replace', 'start', 'probe', 'finalize'] as const).entries())
    await (await begin(m, claim(`1.${i + 1}.1`, { phase }))).finish(done);
  return m;
}

describe('the fencing token [OPS-5] [I13]', () => {
  test.for<[string, (m: Machine, guard: StepGuard) => Promise<unknown>]>([
    ['a retry', (m) => begin(m, claim('1.2.3'))],
    ['a later step', (m) => begin(m, claim('1.3.2'))],
    [
      'a new owner',
      (m) => own(m, { claim: 'next', expectedLease: 1 }).then(() => begin(m, claim('2.2.2'))),
    ],
    ['a rollback', ({ store }) => decideRollback(store, claim('1.3.1'), { by: 'a', reason: 'b' })],
    ['its own end', (_, guard) => guard.finish(done)],
  ])('lets an attempt change nothing after %s', async ([, overtake]) => {
    const m = await owned();
    const guard = await begin(m, claim('1.2.2'));
    await overtake(m, guard);
    for (const change of [
      () => guard.effect(async () => put(`${m.root}/effect`)),
      () => guard.note({ targetTag: 'late' }, { event: 'late', by: 'test' }),
      () => guard.finish(done),
      async () => m.record && requireCaller(m.record, claim('1.2.2')),
    ])
      await expectRefusal(m, 'record.superseded', change);
  });

  test.for([
    ['the same attempt', claim('1.2.2'), 'record.superseded'],
    ['an earlier step', claim('1.1.9'), 'record.superseded'],
    ['an earlier owner', claim('0.9.9'), 'record.superseded'],
    ['another phase', claim('1.3.1', { phase: 'swap' }), 'record.superseded'],
    ['another migration', claim('1.3.1', { migrationId: 'm2' }), 'record.superseded'],
    ['an owner that a restored record does not know', claim('2.3.1'), 'record.conflict'],
  ] as const)('does not let %s begin', async ([, late, code]) => {
    const m = await owned();
    await begin(m, claim('1.2.2'));
    await expectRefusal(m, code, () => beginStep(m.store, late));
  });

  test('gives a recorded result only to a retry of that very step', async () => {
    const m = await ended();
    const last = { phase: 'finalize' } as const;
    expect(await beginStep(m.store, claim('1.5.2', last))).toHaveProperty('done.next', 'ended');
    for (const other of [
      claim('1.5.2'),
      claim('1.6.1', last),
      claim('2.5.1', last),
      claim('1.5.2', { ...last, migrationId: 'm2' }),
    ])
      await expectRefusal(m, 'record.superseded', () => beginStep(m.store, other));
    await expect(beginStep(emptyMachine().store, claim('1.1.1'))).rejects.toThrow('has ended');
  });

  test('makes a repeated decision once, and the journal names its author', async () => {
    const { store } = await owned();
    expect(await wasRescued(store, 'm1')).toBe(false);
    const request = { by: rescuer, reason: 'a test' };
    const first = await decideRollback(store, claim('1.1.1'), request);
    expect(await decideRollback(store, claim('1.1.2'), request)).toEqual(first);
    await beginStep(store, claim('1.2.1', { phase: first.next }));
    expect([await wasRescued(store, 'm1'), await wasRescued(store, 'm2')]).toEqual([true, false]);
  });
});

describe('a replica has one owner [OPS-5] [CUT-1]', () => {
  const next = { claim: 'next', expectedLease: 1 };
  const otherInput = { ...next, inputDigest: 'b'.repeat(64) };

  test('while its migration runs', async () => {
    const m = await owned();
    await expectRefusal(m, 'record.superseded', () => own(m, { claim: 'next' }));
    await expectRefusal(m, 'migration.conflict', () => own(m, otherInput));
    await expectRefusal(m, 'record.conflict', () =>
      own(m, { expectedLease: 1, input: { ...m.input, migrationId: 'm2' } }),
    );
    expect(await own(m)).toMatchObject({ record: { lease: 1 } });
    await (
      await begin(m, claim('1.1.1'))
    ).finish({ ...done, change: (record, { target }) => ({ ...record, primary: target }) });
    // A crash may leave this line without its record.
    await appendJournal(files, m.store.directory.journal, { endedMigration: 'm1' });
    expect(await own(m, next)).toMatchObject({
      record: {
        lease: 2,
        generation: 1,
        primary: { uris: m.target },
        migration: { phase: 'fence' },
      },
    });
    expect([await firstLease(m.store, 'm1'), await firstLease(m.store, 'm2')]).toEqual([
      1,
      Infinity,
    ]);
  });

  test('after its migration has ended', async () => {
    const m = await ended();
    expect(await own(m, next)).toEqual({ kind: 'ended', result: 'finalized' });
    await expectRefusal(m, 'migration.conflict', () => own(m, otherInput));
    const input = { ...m.input, migrationId: 'm2' };
    await expectRefusal(m, 'record.conflict', () =>
      own(m, { ...next, input: { ...input, source: m.target } }),
    );
    symlinkSync(m.root, `${m.root}/link`);
    const source = families.expand(`local://${m.root}/link/data/old/raft`);
    expect(await own(m, { ...next, input: { ...input, source } })).toHaveProperty(
      'record.primary.uris',
      source,
    );
  });

  test.for(['rolled-back', 'abandoned'])(
    'and a migration that was %s does not run again',
    async (result) => {
      const m = await owned();
      await appendJournal(files, m.store.directory.journal, {
        endedMigration: 'm0',
        inputDigest: 'a'.repeat(64),
        result,
      });
      expect(await own(m, { input: { ...m.input, migrationId: 'm0' } })).toEqual({
        kind: 'ended',
        result,
      });
    },
  );

  test('which a workflow can tell from a recovery that still runs', async () => {
    const m = await owned();
    const recovery = async (): Promise<unknown> => m.record && recoveryOf(m.store, m.record);
    expect(await recovery()).toBeNull();
    await own(m, { ...next, claim: recoveryClaim('ann') });
    for (let run = 0; run < 2; run += 1) {
      expect(await recovery()).toEqual({ by: 'ann', isRunning: false });
      const held = await holdRecovery(m.store);
      expect(await recovery()).toEqual({ by: 'ann', isRunning: true });
      await held.release();
    }
  });

  test.for([
    'data/old',
    'data/old/raft/log/inner',
    'link/data/new/raft/log',
    'data/new/raft/log.quorumshift-m1-target',
  ])('and no other may write to %s', async (path) => {
    const m = await owned();
    symlinkSync(m.root, `${m.root}/link`);
    put(`${m.root}/state/replicas/notes`);
    const site = {
      ...where,
      stateDir: `${m.root}/state`,
      uris: families.expand(`sqlite://${m.root}/${path}`),
    };
    await expectRefusal(m, 'instance.named-by-record', () => requireUnnamed(site));
    await expectRefusal(m, 'instance.named-by-record', () =>
      requireUnnamed({ ...site, except: { cluster: 'c1', member: 'm2' } }),
    );
    await requireUnnamed({ ...site, except: m.store.replica });
    await requireUnnamed({
      ...site,
      uris: families.expand(`sqlite://${m.root}/data/old/raft/log2`),
    });
  });

  test('no path counts as free while a cluster’s records cannot be listed', async () => {
    const m = emptyMachine();
    put(`${m.root}/state/replicas/notes`);
    symlinkSync('c1', `${m.root}/state/replicas/c1`);
    const site = { ...where, stateDir: `${m.root}/state`, uris: m.target };
    await expect(requireUnnamed(site)).rejects.toThrow('ELOOP');
  });
});

describe('the record', () => {
  test.for(['record', 'journal'] as const)(
    'shows that an older %s was restored [CUT-20]',
    async (name) => {
      const m = await owned();
      const older = readFileSync(m.store.directory[name]);
      await (await begin(m, claim('1.1.1'))).finish(done);
      const mark = (await lastMark(m.store)) ?? expect.unreachable();
      appendFileSync(m.store.directory.journal, 'damaged\n');
      await requireMark(m.store, mark);
      put(m.store.directory[name], older);
      await expectRefusal(m, 'record.reverted', () => requireMark(m.store, mark));
      expect(await lastMark(m.store)).toMatchObject({ step: 'own' });
    },
  );

  test.for(['generation', 'lease'])('never gets a lower %s [CUT-2]', async (counter) => {
    const { store, record } = await owned();
    const change = {
      next: { ...(record ?? expect.unreachable()), [counter]: 0 },
      audit: { event: 'test', by: 'test' },
    };
    await expect(store.locked(({ write }) => write(change))).rejects.toThrow('never falls');
    expect(await store.read()).toEqual(record);
  });

  test.for(['null\n', '7\n', '{}\n'])(
    'is not changed behind the journal line %j [I18]',
    async (line) => {
      const m = await owned();
      appendFileSync(m.store.directory.journal, line);
      await expectRefusal(m, 'data.corrupt', () => begin(m, claim('1.1.1')));
    },
  );

  test('leaves nothing of a torn journal line that is longer than the next [I18]', async () => {
    const m = await owned();
    appendFileSync(m.store.directory.journal, 'x'.repeat(10_000));
    await begin(m, claim('1.1.1'));
    expect(await verifyJournal(files, m.store.directory.journal)).toMatchObject({
      lines: 2,
      tornBytes: 0,
    });
  });

  test('is written in its reserve on a full disk, and refused without one [SPACE-2]', async () => {
    const m = await owned();
    const [store, reserve] = [recordStoreOf(m.files, m.root), `${m.store.directory.root}/reserve`];
    put(reserve);
    beforeOpening(m, /journal/, () => existsSync(reserve) && Promise.reject(systemError('ENOSPC')));
    await beginStep(store, claim('1.1.1'));
    failWrites(m, /journal/, 'ENOSPC');
    await expectRefusal(m, 'ENOSPC', () => beginStep(store, claim('1.2.1')));
  });

  test('is refused if it is invalid, or names a family that is not loaded [I8] [FAM-6]', async () => {
    const m = await owned();
    await expectRefusal(m, 'family.missing', async () =>
      requireFamilies(new FamilyRegistry([]), m.record),
    );
    put(m.store.directory.record, JSON.stringify({ ...m.record, primary: null }));
    await expectRefusal(m, 'record.corrupt', () => m.store.read());
    remove(m.store.directory.recordCopy);
    await expectRefusal(m, 'record.corrupt', () => m.store.repair('test'));
    expect(await emptyMachine().store.repair('test')).toBe('sound');
  });

  test.for(['holder nobody\nlog a\nmeta b', 'holder host\nlog a', 'holder host\nmeta b'])(
    'has no holder in %j [CUT-21]',
    async (text) => {
      const m = emptyMachine();
      const { holder: path } = m.store.directory;
      put(path, text);
      await expectRefusal(m, 'data.corrupt', () => readHolder(files, path));
      for (const uris of [m.source, m.target, { ...m.target, groupId: 'g' }]) {
        await writeHolder(files, path, { by: 'host', uris });
        expect(await readHolder(files, path)).toStrictEqual({ by: 'host', uris });
      }
    },
  );

  test('has no ledger of side files for another pair [CUT-23]', async () => {
    const { store } = await owned();
    await writeLedger(store, { source: 'a', target: 'b', entries: [] });
    for (const side of ['a', 'b']) expect(await readLedger(store, [side, 'c'])).toBeNull();
  });

  test.for([
    [{ outcome: 'done', reason: null, info: { proof: 'ab' } }, /^done; proof ab$/],
    [{ decision: { digest: 'ab', generation: 2 }, info: null }, /proof ab, generation 2$/],
    [{ migration: 'm1', input: { source: { log: 'a' }, target: { log: 'b' } } }, /^m1: a to b$/],
  ] as const)('has a journal that summarizes %j [I18]', ([line, what]) => {
    expect(journalSummary(line).what).toMatch(what);
  });
});
