/** A disconnected agent, at every step of a migration and of its rollback. */
import { describe, expect, test } from 'vitest';

import type { AgentContext } from '../../activities/agent-context.ts';
import { keepAlive } from '../../activities/control/keep-alive.ts';
import { readContact } from '../../storage/binding/migration/rescue-terms.ts';
import { setControl } from '../../activities/create-activities.ts';
import { own } from '../../activities/control/take-replica.ts';
import { Sealed } from '../../activities/members/adapters/member-adapter.ts';
import { contractVersion } from '../../core/ids.ts';
import type { Phase } from '../../core/phases.ts';
import { agentConfigSchema } from '../../schemas/agent-config.ts';
import { inputDigest } from '../../schemas/input-digest.ts';
import { writeDurably } from '../../storage/files/durable-files.ts';
import { CrashFileLayer } from '../../storage/testing/crash-file-layer.ts';
import { RescueWatch } from '../../worker/recovery/rescue-watch.ts';
import { rescueReplica } from '../../worker/recovery/rescue.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
} from '../activities/steps/machine-driver.ts';
import { recordStoreOf } from '../activities/steps/machine-invariants.ts';
import {
  dumpOf,
  makeSource,
  stateBefore,
  stateWritten,
  uriA,
  uriB,
  writesAt,
} from '../activities/steps/machine-scenarios.ts';

const copying = ['copy', 'publish', 'validate', 'digest-again', 'swap'] as const;
const starting = ['repoint', 'admit', 'start'] as const;

async function disconnectedAt(phase: Phase, { isBack = false, policy = {} } = {}) {
  const files = new CrashFileLayer(1);
  await makeSource(files);
  const context = machineContext(files);
  const plain = migrationInput('m1', { source: uriA, target: uriB });
  const input = { ...plain, policy: { ...plain.policy, ...policy } };
  const driver = new MachineDriver(context, {
    name: phase,
    input,
    rollbackAt: 'soak',
    duringSoak: writesAt(uriB),
  });
  while (driver.memory.view?.phase !== phase || driver.memory.view.rollingBack !== isBack)
    await driver.perform(await driver.next());
  return { files, context, driver, record: () => recordStoreOf(files).read() };
}

/** The node is up from this question on. */
function withNode(context: AgentContext, upFrom: number): AgentContext {
  let asked = 0;
  const view = () => Promise.reject((asked += 1) < upFrom ? new Error('down') : new Sealed());
  return { ...context, memberAdapter: () => ({ view, transferLeadership: null }) };
}

test.for(['stop', 'fence', 'stop-again', 'look', ...copying] as const)(
  'rolls back at %s [AVAIL-6]',
  async (phase) => {
    const { files, context, record } = await disconnectedAt(phase);
    await rescueReplica(context, replica);
    expect((await record())?.lastEnded?.result).toBe('rolled-back');
    expect(await dumpOf(files, uriA)).toEqual(stateBefore);
  },
);

test.for(starting)('continues from %s to the soak, under a new fencing token', async (phase) => {
  const { files, context, driver, record } = await disconnectedAt(phase);
  await rescueReplica(context, replica);
  const soaking = await record();
  expect(soaking).toMatchObject({ lease: 2, migration: { phase: 'soak' } });
  expect(await dumpOf(files, uriB)).toEqual(stateBefore);
  await driver.perform(await driver.next()).catch(() => {});
  await rescueReplica(context, replica);
  expect(await record()).toEqual(soaking);
});

test.for(['rollback-stop', 'rollback-fence', 'rollback-digest', ...copying, ...starting] as const)(
  'finishes a rollback from %s with the writes to the target',
  async (phase) => {
    const { files, context, record } = await disconnectedAt(phase, { isBack: true });
    await rescueReplica(context, replica);
    expect((await record())?.lastEnded?.result).toBe('rolled-back');
    expect(await dumpOf(files, uriA)).toEqual(stateWritten);
  },
);

test.for(['rollback-stop', 'rollback-fence'] as const)(
  'leaves a node alone that runs at %s, or starts meanwhile',
  async (phase) => {
    const { context, record } = await disconnectedAt(phase, { isBack: true });
    const before = await record();
    await rescueReplica(withNode(context, 1), replica);
    expect(await record()).toEqual(before);
    await expect(rescueReplica(withNode(context, 2), replica)).rejects.toThrow('is running');
    expect((await record())?.migration?.phase).toBe(phase);
  },
);

test('says that a node has come back sealed', async () => {
  const { context } = await disconnectedAt('swap');
  const lines: string[] = [];
  await rescueReplica({ ...withNode(context, 2), log: (line) => void lines.push(line) }, replica);
  expect(lines.at(-1)).toContain('is running again, but is sealed');
});

describe('an installed agent [AVAIL-6]', () => {
  const policy = { rescueAfterSeconds: 120 };
  const { agentId } = machineContext(new CrashFileLayer(1));
  const call = { contractVersion, agentId, replica, migrationId: 'm1', holds: false };
  const pause = { order: { lease: 1, version: 1 }, paused: true, bytesPerSecond: null };

  test('counts the time from the last call of its workflow', async () => {
    const { context, record } = await disconnectedAt('swap', { policy });
    const watch = new RescueWatch(context);
    await watch.look(0);
    await keepAlive(context, call);
    for (const nowMs of [120_000, 239_000]) await watch.look(nowMs);
    expect((await record())?.migration?.phase).toBe('swap');
    await watch.look(240_000);
    expect((await record())?.lastEnded?.result).toBe('rolled-back');
  });

  test.for([
    { start: { exec: ['true'] }, isArmed: true },
    { start: 'none', isArmed: false },
  ])(
    'with the start hook $start, arms the default rescue: $isArmed',
    async ({ start, isArmed }) => {
      const { files, context } = await disconnectedAt('stop');
      const config = agentConfigSchema.parse({ ...context.config, hooks: { start } });
      const input = migrationInput('m1', { source: uriA, target: uriB });
      const claim = {
        agentId,
        input,
        inputDigest: inputDigest(input),
        claim: 'c',
        expectedLease: 1,
      };
      const answer = await own({ ...context, config }, { ...claim, rescues: true });
      expect('declinesRescue' in answer).toBe(!isArmed);
      expect((await readContact(recordStoreOf(files), 'm1'))?.rescues === true).toBe(isArmed);
    },
  );

  test.for(['contact', 'control'] as const)('is not stopped by a damaged %s file', async (name) => {
    const { files, context, record } = await disconnectedAt('swap', { policy });
    await writeDurably(files, recordStoreOf(files).directory[name], Buffer.from('{'));
    const watch = new RescueWatch(context);
    for (const nowMs of [0, 120_000]) await watch.look(nowMs);
    expect((await record())?.lastEnded?.result).toBe('rolled-back');
  });

  test.for(['no such policy', 'a hold', 'a pause'])('leaves the node down for %s', async (why) => {
    const { context, record } = await disconnectedAt(
      'swap',
      why === 'no such policy' ? {} : { policy },
    );
    if (why === 'a hold') await keepAlive(context, { ...call, holds: true });
    if (why === 'a pause') await setControl(context, { ...call, ...pause });
    const watch = new RescueWatch(context);
    for (const nowMs of [0, 86_400_000]) await watch.look(nowMs);
    expect(await record()).toMatchObject({ lease: 1, migration: { phase: 'swap' } });
  });
});
