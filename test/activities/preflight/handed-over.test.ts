/** Plans of a replica that its Raft process owns, or has handed over to the storage host. */
import { expect, test } from 'vitest';

import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { makeHostPlace } from '../../host/support/host-process.ts';
import { replica } from '../../host/support/host-session.ts';
import { Operator, started } from '../../host/support/hosts-of-a-test.ts';
import { families, OwnStorageProcess } from '../../host/support/own-storage-process.ts';
import { machineContext, migrationInput } from '../steps/machine-driver.ts';

test('the plan has its size, before the handover and after a migration was undone', async () => {
  const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
  const raft = OwnStorageProcess.in(place, (await started(place)).client);
  const machine = machineContext(nodeFileLayer, { root: place.directory, families });
  const config = { ...machine.config, hostAdminSocket: place.adminSocket, reserveBytes: 0 };
  const source = families.expand(`local://${place.directory}/data/n1`);
  const target = families.expand(`sqlite://${place.directory}/data/next`);
  const input = { ...migrationInput('m1', { source, target }), replica: replica('n1') };
  const plan = async () => {
    const request = {
      contractVersion,
      agentId: machine.agentId,
      replica: input.replica,
      input,
    } as const;
    const { findings, mode, entries, bytes } = await preflight({ ...machine, config }, request);
    return { refused: findings.filter(({ ok }) => !ok), mode, entries, hasBytes: bytes > 0 };
  };
  const ready = { refused: [], mode: 'live', entries: '5', hasBytes: true };
  await raft.start();
  await raft.append(5n);
  expect(await plan()).toEqual(ready);

  const operator = new Operator(place);
  const mirrored = operator.mirror(`sqlite://${place.directory}/data/mirror`);
  await raft.nextAsked();
  await raft.close();
  await raft.take();
  await mirrored;
  await operator.drop();
  expect(await plan()).toEqual(ready);
  await raft.end();
});
