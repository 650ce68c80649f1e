import { readFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { makeHostPlace } from '../host/support/host-process.ts';
import { Operator, started } from '../host/support/hosts-of-a-test.ts';
import { OwnStorageProcess } from '../host/support/own-storage-process.ts';
import { runCli } from './run-cli.ts';

test('status --local says who has a replica, also when the host that has it is gone, and what is safe', async () => {
  const place = await makeHostPlace({}, (directory) => ({ roots: [`${directory}/data`] }));
  const host = await started(place);
  const raft = OwnStorageProcess.in(place, host.client);
  await raft.start();
  await raft.append(5n);
  const { stateDir } = JSON.parse(await readFile(place.config, 'utf8')) as { stateDir: string };
  const places = ['--state-dir', stateDir, '--socket', place.adminSocket];
  const status = async () =>
    (await runCli(['status', '--local', 'kv/n1', ...places])).stdout.toString();
  expect(await status()).toContain(`its process owns it, at local://${place.directory}/data/n1`);

  const mirrored = new Operator(place).mirror(`sqlite://${place.directory}/data/mirror`);
  await raft.nextAsked();
  await raft.close();
  await raft.take();
  await mirrored;
  // A storage host that is busy for a moment needs no restart.
  host.child.kill('SIGSTOP');
  setTimeout(() => host.child.kill('SIGCONT'), 2_500);
  expect(await status()).toContain(
    'the storage host owns it; its process writes through the storage host',
  );
  await host.end('SIGKILL');
  const after = await status();
  expect(after).toContain('the storage host owns it, which does not answer');
  expect(after).toContain('safe: restart the storage host');
  await raft.end();
});
