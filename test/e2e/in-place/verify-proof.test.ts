import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, it } from 'vitest';

import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { applyToInstance } from '../../../storage/testing/state-model.ts';
import { families, machineWith, type Pair } from '../../activities/steps/in-place-machine.ts';
import { laterWrite } from '../../activities/steps/two-disks.ts';
import { runCli } from '../../cli/run-cli.ts';

/** What the command reports for the source and the target of each proof, oldest first. */
async function verdictsIn(proofs: string): Promise<unknown[][]> {
  const verdicts = (await readdir(proofs)).toSorted().map(async (name) => {
    const { stdout, stderr } = await runCli([
      'verify',
      '--proof',
      join(proofs, name),
      '-o',
      'json',
    ]);
    expect(stderr).toBe('');
    const { source, target } = JSON.parse(stdout.toString('utf8')) as Record<string, unknown>;
    return [source, target];
  });
  return Promise.all(verdicts);
}

describe.each<Pair>([
  ['local', 'sqlite'],
  ['sqlite', 'sqlite'],
])('verify --proof from %s to %s in place [CUT-9] [EQ-3]', (from, to) => {
  const soaking = async () => {
    const machine = await machineWith(from);
    const duringSoak = async () => {
      const instance = await families.open(machine.at(to), 'read-write', { files });
      await applyToInstance(instance, laterWrite);
      await instance.close();
    };
    return { ...machine, scenario: { input: machine.inputOf('m1', [from, to]), duringSoak } };
  };

  it('finds the retired source, and does not take the target for it once it is deleted', async () => {
    const { driver, scenario, proofs, directory } = await soaking();
    await driver(scenario).drive();
    expect(await verdictsIn(proofs)).toEqual([['as-proven', 'log-as-proven']]);
    await rm(`${directory}.quorumshift-retired-m1`, { recursive: true });
    expect(await verdictsIn(proofs)).toEqual([['not-found', 'log-as-proven']]);
  });

  it('tells the three copies of a copy back apart', async () => {
    const { driver, scenario, proofs } = await soaking();
    await driver({ ...scenario, rollbackAt: 'soak' }).drive();
    expect(await verdictsIn(proofs)).toEqual([
      ['as-proven', 'log-as-proven'],
      ['as-proven', 'as-proven'],
    ]);
  });
});
