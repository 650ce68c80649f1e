import { existsSync } from 'node:fs';

import { expect, test } from 'vitest';

import { quiet } from '../../core/log.ts';
import type { Phase } from '../../core/phases.ts';
import { requireCurrentRecords } from '../../remote/machine/current-records.ts';
import { readWhole, writeDurably } from '../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../storage/files/node-file-layer.ts';
import { CrashFileLayer } from '../../storage/testing/crash-file-layer.ts';
import { readingContext } from '../../worker/agent/configured-agent.ts';
import {
  machineContext,
  MachineDriver,
  migrationInput,
  replica,
} from '../activities/steps/machine-driver.ts';
import { recordStoreOf } from '../activities/steps/machine-invariants.ts';
import { makeSource, uriA, uriB } from '../activities/steps/machine-scenarios.ts';
import { scratch } from '../storage/families/hashicorp/raft-directories.ts';

const traces = { replica, rolloutId: 'r1', kept: [], named: [uriA, uriB] };

test.each([
  { from: null, at: 'copy', lacks: 'the migration that left /data/a/' },
  { from: null, at: 'ended', lacks: 'the last cutover' },
  { from: 'copy', at: 'soak', lacks: 'the last cutover' },
] as const)(
  'a record from $from is refused at $at, and the current one never [CUT-2]',
  async ({ from, at, lacks }) => {
    const files = new CrashFileLayer(1);
    await makeSource(files);
    const context = machineContext(files);
    const input = migrationInput('r1-s1', { source: uriA, target: uriB, deleteSource: true });
    const driver = new MachineDriver(context, { name: '', input });
    const check = async () => {
      const kept = (await files.list('/data/a')).map((name) => `/data/a/${name}`);
      await requireCurrentRecords(context, { ...traces, kept });
    };
    const driveTo = async (phase: Phase | null) => {
      while ((driver.memory.view?.phase ?? null) !== phase) {
        await driver.perform(await driver.next());
        await check();
      }
    };
    const { record } = recordStoreOf(files).directory;
    await driveTo(from);
    const backup = await readWhole(files, record, 1_000_000);
    await driveTo(at);
    await (backup === null ? files.removeFile(record) : writeDurably(files, record, backup));
    await expect(check()).rejects.toThrow(`/state has no record of ${lacks}`);
  },
);

test('reading does not create a missing state directory', async () => {
  const { config } = machineContext(nodeFileLayer, { root: await scratch() });
  await requireCurrentRecords(await readingContext(config, quiet), { ...traces, named: [] });
  expect(existsSync(config.stateDir)).toBe(false);
});
