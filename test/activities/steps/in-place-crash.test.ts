import { describe, expect, it } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import { lookAt } from '../../../storage/binding/fences/fence-file.ts';
import { innerPaths } from '../../../storage/binding/fences/in-place.ts';
import { createLocalFamily } from '../../../storage/families/local/family.ts';
import { FamilyRegistry } from '../../../storage/family-registry.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';
import { dumpState } from '../../../storage/testing/state-dump.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { nestedFamily } from '../../simulation/machine/nested-family.ts';
import { SeenStates } from './every-moment.ts';
import { callName, machineContext, MachineDriver, migrationInput } from './machine-driver.ts';
import { namesOf, recordStoreOf } from './machine-invariants.ts';
import { killedAt } from './process-file-layer.ts';
import { firstWrites, laterWrite } from './two-disks.ts';
import { nextSampled, seed } from '../../setup/sampling.ts';

const local = createLocalFamily({ maxSegmentBytes: 300 });
const families = new FamilyRegistry([local, nestedFamily(local)]);
const at = (scheme: string) => families.expand(`${scheme}:///data/a`);

/** The steps that do something else in place than between two directories. */
const ownSteps = /fence|admit|finalize|rollback-digest|forward-restore/;

const ways = {
  finalize: {},
  rollback: { rollbackAt: 'soak' },
  reversal: { rollbackAt: 'soak', writes: true },
  'cancelled reversal': { rollbackAt: 'soak', forwardAt: 'swap', writes: true },
} as const;

const cases = [
  { from: 'local', to: 'local', way: 'finalize' },
  { from: 'local', to: 'local', way: 'reversal' },
  { from: 'local', to: 'nested', way: 'rollback' },
  { from: 'nested', to: 'local', way: 'cancelled reversal' },
] as const;

describe(`a migration in place [CUT-7] [CUT-15] [OPS-1] (seed ${seed})`, () => {
  it.each(cases)(
    'from $from to $to with $way comes to the same end after a kill or a power cut at any operation',
    async ({ from, to, way }) => {
      const input = migrationInput('m1', { source: at(from), target: at(to), deleteSource: true });
      const duringSoak = async ({ files }: AgentContext) => {
        if (!('writes' in ways[way])) return;
        const instance = await families.open(input.target, 'read-write', { files });
        if (instance.state().lastIndex === 9n) await applyToInstance(instance, laterWrite);
        await instance.close();
      };
      const scenario = { name: way, input, duringSoak, ...ways[way] };
      const driverOn = (files: AgentContext['files'], memory?: MachineDriver['memory']) =>
        new MachineDriver(machineContext(files, { families }), scenario, memory);

      let files = new CrashFileLayer(seed);
      const source = await families.open(input.source, 'create', { files });
      for (const mutation of firstWrites) await applyToInstance(source, mutation);
      await source.close();
      const whole = files.afterCrash(seed);
      await driverOn(whole).drive();
      const expected = await endOf(whole);
      expect(expected.state).toMatchObject({ lastIndex: 'writes' in ways[way] ? 12n : 9n });

      const seen = new SeenStates();
      files = files.afterCrash(seed);
      for (let driver = driverOn(files); !driver.ended;) {
        const [call, { memory }] = [await driver.next(), driver];
        for (
          let k = 1, isKilled = ownSteps.test(callName(call));
          isKilled;
          k = nextSampled(k, { oneIn: 3 })
        ) {
          const struck = files.afterCrash(seed);
          const agent = killedAt(struck, k);
          await driverOn(agent.files, memory)
            .perform(call)
            .catch((error: unknown) => {
              if (!agent.killed()) throw error;
            });
          isKilled = agent.killed();
          const left = k % 2 === 0 ? struck : struck.afterCrash(seed + k);
          const place = `operation ${k} of ${callName(call)}`;
          expect(await isVacant(left), place).toBe(false);
          const successor = driverOn(left, memory);
          await successor.perform(call, 2);
          if (!seen.isNew(left, successor.memory)) continue;
          await successor.drive();
          expect(await endOf(left), place).toEqual(expected);
        }
        files = files.afterCrash(seed);
        driver = driverOn(files, memory);
        await driver.perform(call);
      }
    },
  );
});

/** Whether a node would find neither a fence nor a log, and start empty. */
async function isVacant(files: CrashFileLayer): Promise<boolean> {
  for (const path of ['/data/a/log', '/data/a/nested/log']) {
    if ((await files.stat(path)) !== null) return false;
  }
  return (await lookAt(files, '/data/a')).kind !== 'fence';
}

async function endOf(files: CrashFileLayer) {
  const { primary, lastEnded } = (await recordStoreOf(files).read()) ?? {};
  if (primary === undefined) throw new Error('there is no record');
  const instance = await families.open(primary.uris, 'read-only', { files });
  const state = await dumpState(instance);
  await instance.close();
  const paths = innerPaths(families, primary.uris);
  const [result, source] = [lastEnded?.result, lastEnded?.last.info['source']];
  return { paths, result, source, state, names: await namesOf(files) };
}
