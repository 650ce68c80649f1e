import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm, writeFile } from 'node:fs/promises';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { exitCodes } from '../../../core/error-registry.ts';
import { replicaText } from '../../../core/ids.ts';
import type { Phase } from '../../../core/phases.ts';
import type { BindingRecord } from '../../../schemas/binding-record.ts';
import { readJournal } from '../../../storage/binding/record/journal.ts';
import type { RecordStore } from '../../../storage/binding/record/record-store.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import type { HostProcess } from '../../host/support/host-process.ts';
import { missing } from '../../setup/toolchain.ts';
import { KillableServer } from '../../soak/killable-server.ts';
import { MigratingReplica, type RunningMigration } from '../../soak/migrating-replica.ts';
import { eventually, MigrationEnvironment, statusOf } from '../support/migration-environment.ts';
import { armBarrier, programWithBarriers } from '../support/phase-barrier.ts';
import { runCli } from '../support/run-cli.ts';

/** A replica, and the migration that the control plane has left there. */
interface Left {
  readonly replica: MigratingReplica;
  readonly running: RunningMigration;
}

const standalone = ['--standalone', '--note', 'n2 and n3 are healthy'];

describe.skipIf(missing('temporal'))('recover, with the control plane gone', () => {
  let server: KillableServer;
  let environment: MigrationEnvironment;
  let host: HostProcess;
  let copying: Left;
  let stopping: Left;
  let asking: Left;
  let soaking: Left;

  beforeAll(async () => {
    server = await KillableServer.start(process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '');
    const { address, namespace } = server;
    const script = (root: string) =>
      `while test "$(cat ${root}/slow-$QUORUMSHIFT_MEMBER)" = "$QUORUMSHIFT_PHASE"; do sleep 0.05; done`;
    const hook = (root: string) => ({ exec: ['sh', '-c', script(root)] });
    environment = await MigrationEnvironment.create({
      address,
      namespace,
      hasBarriers: true,
      hooks: (root) => ({ stop: hook(root), start: hook(root), probe: hook(root) }),
    });
    await Promise.all([
      environment.start('control'),
      environment.start('agent'),
      environment.startHost().then((started) => (host = started)),
    ]);
    await letBeSlow('stopping', 'stop');
    await environment.client.start(
      environment.input({
        source: environment.uri('local', 'a'),
        target: environment.uri('rocksdb', 'b'),
        policy: { approval: 'manual' },
      }),
    );
    const store = environment.storeOf({ ...environment.replica, member: 'copying' });
    const barrier = await armBarrier(store, { phase: 'copy' });
    [stopping, asking, soaking, copying] = await Promise.all([
      begin('stopping'),
      begin('asking', { approval: 'manual' }),
      begin('soaking', { finalize: 'manual', probeEverySeconds: 1 }),
      begin('copying'),
    ]);
    const untilAsks = (replica: typeof environment.replica) =>
      eventually('it asks for approval', async () => {
        const status = await statusOf(environment.client, replica);
        return status.waiting?.kind === 'approval';
      });
    await Promise.all([
      barrier.reached(),
      untilIn(stopping.replica.store, 'stop'),
      untilAsks(asking.replica.replica),
      soaking.replica.untilSoaking(),
      untilAsks(environment.replica),
    ]);
    await Promise.all([environment.kill('agent'), server.kill()]);
    await barrier.release();
    await letBeQuick('stopping');
  });

  afterAll(async () => {
    await host?.end('SIGTERM');
    await environment?.close();
    await server?.close();
  });

  /** Creates a new replica and starts its migration. */
  const begin = async (
    member: string,
    policy: Parameters<MigratingReplica['begin']>[0] = {},
  ): Promise<Left> => {
    const replica = await MigratingReplica.create(environment, member);
    return { replica, running: await replica.begin(policy) };
  };

  /** Makes the replica's hook block in this phase until the test releases it. */
  const letBeSlow = (member: string, phase: Phase) =>
    writeFile(environment.path(`slow-${member}`), phase);
  const letBeQuick = (member: string) => rm(environment.path(`slow-${member}`), { force: true });

  const argumentsOf = (name: string, more: readonly string[]) => [
    'recover',
    name,
    '--config',
    environment.configFile,
    ...more,
  ];

  const recover = (name: string, ...more: readonly string[]) =>
    runCli(environment, argumentsOf(name, more));

  /** Kills the recovering process, -9, in the step of this phase. */
  const killIn = async (phase: Phase, store: RecordStore, ...more: readonly string[]) => {
    const barrier = await armBarrier(store, { phase, isInStep: true });
    const { member } = store.replica;
    await letBeSlow(member, phase);
    const args = argumentsOf(replicaText(store.replica), [...more, '--yes']);
    const child = spawn(process.execPath, [programWithBarriers, ...args], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const ended = once(child, 'exit');
    const early = ended.then(([code]) => expect.fail(`it ended before ${phase}, with ${code}`));
    await Promise.race([barrier.reached(), early]);
    early.catch(() => {});
    child.kill('SIGKILL');
    await ended;
    await barrier.release();
    await letBeQuick(member);
  };

  test('without --yes it says what the record says, and what it would do, and changes nothing', async () => {
    const { name, store } = copying.replica;
    const before = await store.read();
    const shown = await recover(name);
    expect(shown).toMatchObject({ code: exitCodes.needsOperator, stderr: '' });
    expect(shown.stdout).toContain('phase    copy: ');
    expect(shown.stdout).toMatch(
      /1 {2}copy: [^]* 2 {2}publish: [^]*probe: [^]*Nothing was changed/,
    );
    const goBack = `Or roll back to the source: quorumshift recover ${name} --rollback`;
    expect(shown.stdout).toContain(goBack);
    expect((await recover(name, '--rollback')).stdout).not.toContain(goBack);
    expect(await store.read()).toEqual(before);
  });

  test('status --local finds the record by the configuration that recover takes', async () => {
    const { name } = copying.replica;
    const args = ['status', '--local', name, '--config', environment.configFile];
    const elsewhere = { QUORUMSHIFT_STATE_DIR: environment.path('no-records-here') };
    const shown = await runCli(environment, args, elsewhere);
    expect(shown).toMatchObject({ code: 0, stderr: '' });
    expect(shown.stdout).toContain('phase    copy: ');
    // As it can be typed.
    const command = `safe: quorumshift recover ${name} --config ${environment.configFile}  (`;
    expect(shown.stdout).toContain(command);
  });

  test('killed in two phases, each time the next one goes on, to the soak [OPS-1] [OPS-5] [OPS-6]', async () => {
    const { name, store } = copying.replica;
    for (const phase of ['copy', 'start'] as const) await killIn(phase, store);
    const ended = await recover(name, '--yes');
    expect(ended).toMatchObject({ code: 0 });
    expect(ended.stdout).toContain(`${name} was migrated, and is in its soak: it is on`);
    expect((await presentRecord(store)).migration?.phase).toBe('soak');
    const stdout = expect.stringContaining('needs no recovery');
    expect(await recover(name)).toMatchObject({ code: 0, stdout, stderr: '' });
  });

  /**
   * Expects recovery to be refused with the record unchanged. A command that gives no reason must
   * not stop a replica that may be serving.
   */
  const refusesWithoutReason = async ({ replica }: Left, ...more: readonly string[]) => {
    const before = await replica.store.read();
    const refused = await recover(replica.name, ...more, '--yes');
    expect(refused.code).toBe(exitCodes.refused);
    expect(refused.stderr).toContain('recovery.needs-standalone');
    expect(await replica.store.read()).toEqual(before);
  };

  test('a replica that may serve is stopped only with --standalone, and the journal says why [I14] [I18]', async () => {
    const { name, store } = stopping.replica;
    await refusesWithoutReason(stopping);
    expect(await recover(name, ...standalone, '--yes')).toMatchObject({ code: 0 });
    expect(await readJournal(nodeFileLayer, store.directory.journal)).toContainEqual(
      expect.objectContaining({
        event: 'decide-standalone',
        by: expect.stringContaining('@'),
        reason: 'n2 and n3 are healthy',
      }),
    );
  });

  test('--rollback, killed on its way, goes back to the end [CUT-5]', async () => {
    const { name, store } = soaking.replica;
    await refusesWithoutReason(soaking, '--rollback');
    await killIn('start-back', store, '--rollback', ...standalone);
    expect(await recover(name, '--rollback', '--yes')).toMatchObject({ code: 0 });
    expect((await presentRecord(store)).lastEnded?.result).toBe('rolled-back');
  });

  test('a cutover that needs approval takes the digest of its proof [OPS-3] [OPS-4]', async () => {
    const { name, store } = asking.replica;
    const before = await presentRecord(store);
    const digest = before.migration?.proof?.digest ?? '';
    const without = await recover(name, '--yes');
    expect(without.code).toBe(exitCodes.needsOperator);
    expect(without.stderr).toContain(digest);
    const other = await recover(name, '--approve', '0123', '--yes');
    expect(other.code).toBe(exitCodes.refused);
    expect(other.stderr).toContain('proof.stale');
    expect(await store.read()).toEqual(before);
    expect(await recover(name, '--approve', digest, '--yes')).toMatchObject({ code: 0 });
    expect((await presentRecord(store)).migration?.phase).toBe('soak');
  });

  test('a live replica moves through its storage host, which is named while it is away [OPS-1]', async () => {
    const { store, replica } = environment;
    const name = replicaText(replica);
    const digest = (await presentRecord(store)).migration?.proof?.digest ?? '';
    const given = ['--approve', digest, ...standalone];
    await host.end('SIGKILL');
    const away = await recover(name, ...given, '--yes');
    expect(away.code).toBe(exitCodes.unreachable);
    expect(away.stderr).toContain(environment.hostPlace.adminSocket);
    host = await environment.startHost();
    await killIn('probe', store, ...given);
    expect(await recover(name, '--yes')).toMatchObject({ code: 0 });
    expect(await presentRecord(store)).toMatchObject({
      primary: { uris: { log: environment.uri('rocksdb', 'b') } },
      migration: { phase: 'soak', mode: 'live' },
    });
  });

  test('the workflows that come back wait for a recovery, then go on to the end [OPS-5] [OPS-6]', async () => {
    const { replica, running } = copying;
    const { client } = environment;
    await letBeSlow(replica.replica.member, 'start-back');
    const recovering = recover(replica.name, '--rollback', ...standalone, '--yes');
    await untilIn(replica.store, 'start-back');
    await server.restart({ emptied: false });
    await environment.start('agent');
    await eventually('it waits for the recovery', async () => {
      const report = await client.status(replica.replica).catch(() => null);
      return report?.status?.waiting?.reason.includes('is recovering the replica on its machine');
    });
    await letBeQuick(replica.replica.member);
    expect(await recovering).toMatchObject({ code: 0 });
    // Those that wait for an operator learn it from the next request.
    for (const one of [asking.replica.replica, environment.replica]) {
      const status = await statusOf(client, one);
      await client.approve(one, status.view?.proof ?? { digest: '', generation: 0 });
    }
    await Promise.all([
      replica.end(running, 'rolled-back'),
      soaking.replica.end(soaking.running, 'rolled-back'),
      stopping.replica.end(stopping.running, 'finalized'),
      asking.replica.end(asking.running, 'finalized'),
    ]);
    expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
  });
});

async function presentRecord(store: RecordStore): Promise<BindingRecord> {
  const record = await store.read();
  if (record === null) throw new Error('there is no record');
  return record;
}

function untilIn(store: RecordStore, phase: Phase): Promise<boolean> {
  return eventually(`phase ${phase}`, async () => (await store.read())?.migration?.phase === phase);
}
