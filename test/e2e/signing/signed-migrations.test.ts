/** Each kind of single migration, on a machine that enforces signed orders. */
import { randomUUID } from 'node:crypto';
import { cp, mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { MigrationClient } from '../../../client/temporal/migration-client.ts';
import type { ReplicaName } from '../../../core/ids.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import { readEntries } from '../../host/support/host-session.ts';
import { SteadyWriter } from '../../host/support/steady-writer.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { missing } from '../../setup/toolchain.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';
import { runCli } from '../support/run-cli.ts';
import { configure } from './signing-fleet.ts';
import { printedLift } from '../support/advised-resume.ts';

describe.skipIf(missing('temporal'))('with signed orders [OPS-8]', () => {
  let server: TemporalServer;
  let machine: MigrationEnvironment;
  let signing: MigrationClient;

  beforeAll(async () => {
    server = await startTestServer();
    machine = await MigrationEnvironment.create(server);
    const [keyDir, own] = [machine.path('keys'), machine.path('own-keys')];
    await runCli(machine, ['key', 'create', 'ann', '--key-dir', keyDir]);
    await runCli(machine, ['key', 'enroll', machine.host, '--key-dir', keyDir, '--out', own]);
    await configure(machine.configFile, { signing: { keyDir: own, enforce: true } });
    signing = new MigrationClient({ client: machine.temporal, identity: 'ann', keyDir });
    await Promise.all([machine.start('control'), machine.start('agent')]);
  });

  afterAll(async () => {
    await machine.close();
    await server.kill();
  });

  const until = (replica: ReplicaName, text: string) =>
    eventually(text, async () => {
      const { status, failure } = await signing.status(replica);
      if (failure !== null) throw new Error(failure);
      return status?.waiting?.reason.includes(text) === true && status;
    });

  const outcomeOf = async (replica: ReplicaName) => (await signing.result(replica)).outcome;

  test('with signed orders, a live migration refuses an unsigned rollback, and a signed rollback and finalize lose no write', async () => {
    const { replica, client: keyless } = machine;
    const host = await machine.startHost();
    onTestFinished(() => host.end('SIGTERM'));
    const writer = new SteadyWriter(host.client, replica.member, { pauseMs: 20 });
    const sides = { source: machine.uri('local', 'a'), target: machine.uri('rocksdb', 'b') };
    const policy = { approval: 'manual', finalize: 'manual' } as const;
    await signing.start(machine.input({ ...sides, policy }));
    const { view } = await until(replica, 'needs approval');
    expect(view?.mode).toBe('live');
    await signing.approve(replica, view?.proof ?? { digest: '', generation: 0 });
    await until(replica, 'the soak has ended');
    await keyless.rollback(replica, 'without a key');
    await until(replica, 'refuses to roll back');
    await signing.rollback(replica, 'with a key');
    expect(await outcomeOf(replica)).toBe('rolled-back');

    const compared = { finalize: 'manual', validateEverySeconds: 1 } as const;
    await signing.start(machine.input({ ...sides, id: 'm2', policy: compared }));
    await eventually('a comparison in the soak', async () =>
      (await signing.status(replica)).status?.results.some(({ did }) => did === 'soak-validate'),
    );
    await signing.finalize(replica);
    expect(await outcomeOf(replica)).toBe('finalized');
    const last = await writer.stop();
    const read = await readEntries(host.client, replica.member, { first: 1n, last });
    expect(read).toEqual(entriesOf(1n, last));
  });

  test('the agent accepts the loss of a source only if the request is signed', async () => {
    const replica = { cluster: 'lost', member: 'n1' };
    const source = await machine.unpack('node-killed', 'old/a');
    const { root } = await machine.digest(source);
    const target = machine.uri('rocksdb', 'new/b');
    await signing.start(machine.input({ replica, source, target, policy: { finalize: 'manual' } }));
    await until(replica, 'the soak has ended');
    const disk = join(machine.data, 'old');
    await rename(disk, `${disk}-unmounted`);
    await mkdir(disk);
    await signing.rollback(replica, 'the disk has failed');
    await until(replica, 'source-lost');
    const loss = { loss: 'source-lost', reason: 'replaced' } as const;
    await machine.client.accept(replica, loss);
    await until(replica, 'refuses to accept');
    await signing.accept(replica, loss);
    expect(await outcomeOf(replica)).toBe('rolled-back');
    expect(await machine.digest(source)).toMatchObject({ root });
  });

  test.runIf(isExhaustive)(
    'a migration whose machine was reverted to an older state waits, even after a recovery, until a signed request allows it [CUT-20] [OPS-10]',
    async () => {
      const replica = { cluster: 'vm', member: 'n1' };
      const source = await machine.unpack('node-killed', 'vm/a');
      const { root } = await machine.digest(source);
      const target = machine.uri('local', 'vm/b');
      const store = machine.storeOf(replica);
      const snapshot = async (name: string) => {
        const paths = [join(machine.data, 'vm'), store.directory.root];
        await mkdir(store.directory.root, { recursive: true });
        for (const [i, path] of paths.entries())
          await cp(path, machine.path(`${name}-${i}`), { recursive: true });
        return async () => {
          for (const [i, path] of paths.entries()) {
            await rm(path, { recursive: true });
            await rename(machine.path(`${name}-${i}`), path);
          }
        };
      };
      const approve = async () => {
        const { view } = await until(replica, 'needs approval');
        const revert = await snapshot(randomUUID());
        await signing.approve(replica, view?.proof ?? { digest: '', generation: 0 });
        await until(replica, 'the soak has ended');
        return revert;
      };
      const withKey = { QUORUMSHIFT_KEY_DIR: machine.path('keys') };

      const toBefore = await snapshot('before');
      const policy = {
        approval: 'manual',
        finalize: 'manual',
        deleteSource: true,
        probeEverySeconds: null,
      } as const;
      await signing.start(machine.input({ replica, source, target, policy }));
      await approve();
      await toBefore();
      const refused = await runCli(machine, ['finalize', 'vm/n1', '--yes'], withKey);
      expect(refused.stderr).toMatch(/went back in time.*are missing.*quorumshift abandon vm\/n1/s);
      await signing.resume(replica);
      await machine.client.allow(replica, ['reverted-machine']);
      await until(replica, 'refuses to allow reverted-machine');
      expect(await store.read()).toBeNull();
      await runCli(machine, ['resume', 'vm/n1', '--allow', 'reverted-machine'], withKey);
      const toStopped = await approve();

      await signing.abandon(replica, 'the workflow is to be replaced');
      await outcomeOf(replica);
      await toStopped();
      const recover = [
        'recover',
        'vm/n1',
        '--config',
        machine.configFile,
        '--approve',
        root,
        '--yes',
      ];
      expect(await runCli(machine, recover)).toMatchObject({ code: 0 });
      const recovered = await store.read();
      await undoAbandonFromRecord('vm/n1');
      await until(replica, 'went back in time');
      expect(await store.read()).toEqual(recovered);
      await signing.allow(replica, ['reverted-machine']);
      await until(replica, 'the soak has ended');

      await machine.client.allow(replica, ['unhealthy-node']);
      await signing.finalize(replica);
      await until(replica, 'refuses to allow unhealthy-node');
      await runCli(machine, ['finalize', 'vm/n1', '--yes', '--allow', 'unhealthy-node'], withKey);
      expect(await outcomeOf(replica)).toBe('finalized');
      expect(await machine.digest(target)).toMatchObject({ root });
    },
  );

  test.runIf(isExhaustive)(
    'with signed orders, a replica is migrated in place, and its compaction continues from the binding record after an abandon',
    async () => {
      const replica = { cluster: 'here', member: 'n1' };
      const source = await machine.unpack('node-killed', 'here');
      const { root } = await machine.digest(source);
      const target = machine.uri('rocksdb', 'here');
      const repoint = { repoint: { exec: ['true'] } };
      await machine.kill('agent');
      await configure(machine.configFile, { replicas: { 'here/n1': { hooks: repoint } } });
      await machine.start('agent');
      await signing.start(machine.input({ replica, source, target }));
      expect(await outcomeOf(replica)).toBe('finalized');

      const policy = { compact: true, approval: 'manual' } as const;
      await signing.start(machine.input({ replica, source: target, target, id: 'm2', policy }));
      await until(replica, 'needs approval');
      await machine.client.abandon(replica, 'a test');
      await outcomeOf(replica);
      await undoAbandonFromRecord('here/n1');
      const { view } = await until(replica, 'needs approval');
      await signing.approve(replica, view?.proof ?? { digest: '', generation: 0 });
      expect(await outcomeOf(replica)).toBe('finalized');
      expect(await machine.digest(target)).toMatchObject({ root });
    },
  );

  async function undoAbandonFromRecord(name: string): Promise<void> {
    const { stderr } = await runCli(machine, ['resume', name, '--from-record']);
    expect(await runCli(machine, printedLift(stderr))).toMatchObject({ code: 0 });
  }
});
