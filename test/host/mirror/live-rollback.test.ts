/** The steps of a live migration against a real storage host, while disks are lost. */
import { readFile, rm, writeFile } from 'node:fs/promises';

import { describe, expect, test } from 'vitest';

import type { Loss } from '../../../core/migration/losses.ts';
import type { Phase } from '../../../core/phases.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import {
  MachineDriver,
  machineContext,
  migrationInput,
} from '../../activities/steps/machine-driver.ts';
import { replica } from '../support/host-session.ts';
import { ServedNode } from '../support/served-node.ts';
import { pairwise } from '../../setup/pairwise.ts';

const families = defaultFamilies();

const needsChoice = (choices: string) => ({ code: 'migration.needs-choice', details: { choices } });

/** A migration that has come to `phase`. Its probe fails while the file `sick` is there. */
async function migratedTo(phase: Phase, schemes: readonly [string, string], deleteSource = false) {
  const node = await ServedNode.start(schemes);
  const { directory: root, adminSocket: hostAdminSocket } = node.place;
  const sick = `${root}/sick`;
  const machine = machineContext(nodeFileLayer, { root, families });
  const { host, stateDir, roots } = machine.config;
  const hooks = { probe: { exec: ['test', '!', '-e', sick] } };
  const config = agentConfigSchema.parse({ host, stateDir, roots, hostAdminSocket, hooks });
  const [source, target] = [families.expand(node.source.uri), families.expand(node.target.uri)];
  const input = {
    ...migrationInput('m1', { source, target, deleteSource }),
    replica: replica('n1'),
  };
  const driver = new MachineDriver({ ...machine, config }, { name: 'live', input });
  let attempt = 0;
  const runTo = async (until: Phase = 'ended') => {
    while (!driver.ended && driver.memory.view?.phase !== until) {
      await driver.perform(await driver.next(), (attempt += 1));
    }
  };
  const decide = (decision: { kind: 'rollback' } | { kind: 'accept'; loss: Loss }) => {
    const { view, step } = driver.memory;
    return driver.perform({ ...decision, lease: view?.lease ?? 0, step: step + 2 });
  };
  await runTo(phase);
  await node.source.backUp();
  await node.append();
  const rollBack = () => decide({ kind: 'rollback' });
  const accept = (loss: Loss) => decide({ kind: 'accept', loss });
  return { node, sick, runTo, rollBack, accept };
}

const pairs = [
  ['local', 'rocksdb'],
  ['rocksdb', 'sqlite'],
  ['sqlite', 'local'],
] as const;

describe.for(pairs)('a live rollback from %s to %s', (schemes) => {
  const inTurn = pairwise(pairs, schemes);

  inTurn(
    'copies the state back to a source that was restored, and keeps the target until the probe passes [CUT-11]',
    async () => {
      const { node, sick, runTo, rollBack } = await migratedTo('soak', schemes);
      await node.source.restore();
      await writeFile(sick, '');
      await rollBack();
      await expect(runTo()).rejects.toMatchObject({ code: 'hook.failed' });
      await node.restartHost();
      expect(await node.target.hasData()).toBe(true);
      await rm(sick);
      await runTo();
      expect(await node.target.hasData()).toBe(false);
      await node.expectAllOn(node.source);
    },
  );

  inTurn(
    'never copies back a target that has lost a file: the source is promoted [CUT-12]',
    async () => {
      const { node, runTo, rollBack } = await migratedTo('soak', schemes);
      await node.target.loseFile('log');
      await rollBack();
      await expect(runTo()).rejects.toMatchObject({ code: 'replica.storage-lost' });
      await node.promote();
      await node.operator.drop();
      await node.expectAllOn(node.source);
    },
  );

  inTurn('waits for a source that is not mounted, and writes nothing there [CUT-13]', async () => {
    const { node, runTo, rollBack } = await migratedTo('soak', schemes);
    await node.source.unmount();
    await rollBack();
    await expect(runTo()).rejects.toMatchObject(needsChoice('source-lost'));
    await node.source.mountAgain();
    await runTo();
    await node.expectAllOn(node.source);
  });
});

describe('a live migration', () => {
  const schemes = ['local', 'sqlite'] as const;

  test('copies back to a wiped disk only on the word of an operator [CUT-13]', async () => {
    const { node, runTo, rollBack, accept } = await migratedTo('soak', schemes);
    await node.restartHost(() => node.source.wipe());
    await rollBack();
    await expect(runTo()).rejects.toMatchObject(needsChoice('source-lost'));
    expect(await node.source.files()).toEqual([]);
    await accept('source-lost');
    await runTo();
    await node.expectAllOn(node.source);
  });

  test('copies the state back if an old entry of the source is damaged [CUT-11]', async () => {
    const { node, runTo, rollBack } = await migratedTo('soak', schemes);
    await node.source.damageFirstEntry();
    await rollBack();
    await runTo();
    await node.expectAllOn(node.source);
  });

  test('keeps its target before the cutover if the source has lost a file [CUT-11]', async () => {
    const { node, runTo, rollBack } = await migratedTo('swap', schemes);
    await node.source.loseFile('snapshot');
    await rollBack();
    await expect(runTo()).rejects.toMatchObject({ code: 'replica.storage-lost' });
    await node.promote();
    await node.expectAllOn(node.target);
  });

  test('is not finalized if its target was deleted, and the source is promoted [CUT-11]', async () => {
    const { node, runTo } = await migratedTo('soak', schemes);
    await rm(new URL(node.target.uri).pathname, { recursive: true });
    await expect(runTo()).rejects.toMatchObject({ code: 'replica.storage-lost' });
    await node.promote();
    await node.expectAllOn(node.source);
  });

  test('waits for a target that is not mounted, and rolls back without it on request [CUT-13]', async () => {
    const { node, runTo, rollBack, accept } = await migratedTo('validate', schemes);
    await node.restartHost(() => node.target.unmount());
    await expect(runTo()).rejects.toMatchObject({ code: 'location.missing' });
    await rollBack();
    await expect(runTo()).rejects.toMatchObject(needsChoice('target-lost'));
    await accept('target-lost');
    await runTo();
    expect(await node.events()).not.toContain('mirror-deleted');
    await node.target.mountAgain();
    await node.expectAllOn(node.source);
  });

  test('keeps the parked target if the source is lost before the probe passes [CUT-11]', async () => {
    const { node, runTo, rollBack } = await migratedTo('soak', schemes);
    await rollBack();
    await runTo('probe-back');
    await node.source.wipe();
    await expect(runTo()).rejects.toMatchObject({ code: 'replica.storage-lost' });
    await node.restartHost();
    expect(await node.operator.delete()).toContainEqual(expect.stringMatching(/m1 was kept$/));
    expect(await node.target.hasData()).toBe(true);
  });

  test('does not report a source as deleted that is not mounted [CUT-13]', async () => {
    const { node, runTo, accept } = await migratedTo('soak', schemes, true);
    await node.source.unmount();
    await expect(runTo()).rejects.toMatchObject(needsChoice('source-lost'));
    await accept('source-lost');
    await runTo();
    expect(await readFile(node.journal, 'utf8')).not.toContain('deleted');
    await node.source.mountAgain();
    await node.expectAllOn(node.target);
  });
});
