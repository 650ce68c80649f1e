import { execFileSync } from 'node:child_process';
import { mkdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import type { Phase } from '../../../core/phases.ts';
import { entriesOf } from '../../../storage/testing/conformance-env.ts';
import type { TemporalServer } from '../../../worker/dev/temporal-server.ts';
import type { MigrationStatus } from '../../../workflows/messages.ts';
import { runCli } from '../../cli/run-cli.ts';
import type { HostProcess } from '../../host/support/host-process.ts';
import { readEntries } from '../../host/support/host-session.ts';
import { OwnStorageProcess } from '../../host/support/own-storage-process.ts';
import { SteadyWriter } from '../../host/support/steady-writer.ts';
import { leaveFree } from '../../setup/full-disk.ts';
import { isLong } from '../../setup/long.ts';
import { mayMount } from '../../setup/may-mount.ts';
import { startTestServer } from '../../setup/test-server.ts';
import { isExhaustive } from '../../setup/sampling.ts';
import { timeLimits } from '../../setup/time-limits.ts';
import { missing } from '../../setup/toolchain.ts';
import { livePhases } from '../../soak/walk-phases.ts';
import { eventually, MigrationEnvironment, statusOf } from '../support/migration-environment.ts';
import { armBarrier } from '../support/phase-barrier.ts';

/**
 * A kill of the agent may cost a heartbeat time-out, one of the control worker a sticky queue's. In
 * every phase by QUORUMSHIFT_LONG=1; a host that stops at any operation is in host/live-crash.
 */
const killedIn: Readonly<Record<string, readonly Phase[]>> = isLong
  ? {}
  : {
      agent: ['mirror', 'rollback-swap'],
      control: ['validate', 'rollback-validate'],
      'storage host': ['swap', 'rollback-swap'],
    };

describe.skipIf(missing('temporal'))('the migration of a live replica', () => {
  let server: TemporalServer;
  /** Of all tests; it is killed, and no other may take over. */
  let plane: MigrationEnvironment;
  let environment: MigrationEnvironment;
  let host: HostProcess;

  beforeAll(async () => {
    server = await startTestServer();
    plane = await MigrationEnvironment.create(server);
    await plane.start('control');
  });

  afterAll(async () => {
    await plane.close();
    await server.kill();
  });

  beforeEach(async () => {
    environment = await MigrationEnvironment.create({
      ...server,
      hasBarriers: true,
      // It fails on the target alone, once there is such a file.
      hooks: (root) => ({
        probe: {
          exec: ['sh', '-c', `case "$QUORUMSHIFT_LOG_URI" in */b) test ! -e ${root}/sick;; esac`],
        },
      }),
    });
    [host] = await Promise.all([environment.startHost(), environment.start('agent')]);
  });

  afterEach(async () => {
    await host.end('SIGTERM');
    await environment.close();
  });

  const input = (target: string, given: Partial<Parameters<typeof environment.input>[0]> = {}) =>
    environment.input({
      source: environment.uri('local', 'a'),
      target: environment.uri(target, 'b'),
      ...given,
    });

  const waiting = (kind: string): Promise<MigrationStatus> =>
    eventually(`the wait: ${kind}`, async () => {
      const { status } = await environment.client.status(environment.replica);
      if (status?.waiting?.kind === 'failed') throw new Error(status.waiting.reason);
      return status?.waiting?.kind === kind ? status : null;
    });

  /**
   * Waits until the migration reports `source-lost`, and accepts that loss. The source's marker has
   * gone with its directory, so the cause could also be a disk that is not mounted.
   */
  const acceptLostSource = async () => {
    const { client, replica } = environment;
    await eventually('the question', async () => {
      const { status } = await client.status(replica);
      return status?.waiting?.reason.includes('source-lost');
    });
    await client.accept(replica, { loss: 'source-lost', reason: 'test' });
  };

  /** Starts a writer that makes a few writes for each step. More would only slow the step down. */
  const write = () => new SteadyWriter(host.client, environment.replica.member, { pauseMs: 20 });

  const restartHost = async () => {
    await host.end('SIGKILL');
    host = await environment.startHost();
  };

  /** Checks that the replica has every acknowledged entry, up to `last`. */
  const expectAll = async (last: bigint) => {
    const { member } = environment.replica;
    expect(await readEntries(host.client, member, { first: 1n, last })).toEqual(
      entriesOf(1n, last),
    );
  };

  test('from local to rocksdb to sqlite fails no write, and leaves the sources behind fences [CUT-1] [CUT-7] [CUT-8]', async () => {
    const writer = write();
    const { client } = environment;
    await client.start(input('rocksdb', { id: 'm1' }));
    expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
    const next = {
      source: environment.uri('rocksdb', 'b'),
      target: environment.uri('sqlite', 'c'),
    };
    await client.start(environment.input({ ...next, id: 'm2', policy: { deleteSource: true } }));
    expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
    await expectAll(await writer.stop());
    expect(await environment.store.read()).toMatchObject({
      primary: { uris: { log: next.target } },
      mirror: null,
      former: null,
      migration: null,
      lastEnded: { id: 'm2', result: 'finalized' },
    });
    for (const place of ['a/log', 'b']) {
      expect((await stat(join(environment.data, place))).isFile()).toBe(true);
    }
  });

  test.runIf(isExhaustive)(
    'makes a process that opens its own storage hand it over to the storage host [CUT-7]',
    async () => {
      const { replica, stateDir } = environment;
      const uri = environment.uri('local', 'a');
      const raft = new OwnStorageProcess({ client: host.client, replica, stateDir, uri });
      expect(await raft.start()).toBeNull();
      await raft.append(9n);
      await environment.client.start(input('sqlite'));
      await raft.nextAsked();
      await raft.close();
      await raft.take();
      expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
      await expectAll(9n);
      await raft.end();
    },
  );

  test.runIf(isLong)(
    'waits for a storage host that is down, names it, and then continues [OPS-1] [ROLL-2]',
    async () => {
      await host.end('SIGKILL');
      await environment.client.start(input('sqlite'));
      const { waiting: named } = await waiting('host-unreachable');
      expect(named?.reason).toContain('the storage host of machine');
      expect((await environment.store.read())?.migration).toBe(null);
      host = await environment.startHost();
      expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
    },
  );

  test('that is approved and then rolled back in the soak loses no write [EQ-3] [CUT-4] [CUT-5] [DUAL-4] [I10]', async () => {
    const writer = write();
    const { client, replica } = environment;
    await client.start(input('sqlite', { policy: { approval: 'manual', finalize: 'manual' } }));
    const { view } = await waiting('approval');
    await client.approve(replica, view?.proof ?? { digest: '', generation: 0 });
    const soaking = await waiting('finalize');
    expect(soaking.results.find(({ did }) => did === 'swap')?.info).toMatchObject({
      primary: environment.uri('sqlite', 'b'),
      pauseMs: expect.any(Number),
    });
    expect((await environment.store.read())?.mirror).toMatchObject({
      wasPrimary: true,
      window: { entries: expect.any(Number), bytes: expect.any(Number) },
    });
    await client.rollback(replica, 'test');
    expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back', reason: 'test' });
    await expectAll(await writer.stop());
    expect(await environment.store.read()).toMatchObject({
      primary: { uris: { log: environment.uri('local', 'a/log') } },
      mirror: null,
      former: null,
    });
  });

  test.runIf(mayMount())(
    'whose target’s disk fills in the soak reports that, and can roll back [CUT-5] [DUAL-10]',
    async () => {
      const disk = join(environment.data, 'disk');
      await mkdir(disk);
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'quorumshift-test', disk]);
      const name = `kv/${environment.replica.member}`;
      const run = async (...args: string[]): Promise<string> => {
        const { stdout, stderr } = await runCli([
          ...args,
          '--address',
          server.address,
          '--namespace',
          server.namespace,
        ]);
        return stdout.toString() + stderr;
      };
      try {
        const writer = write();
        const policy = { finalize: 'manual', probeEverySeconds: 1 } as const;
        await environment.client.start(
          input('sqlite', { target: environment.uri('sqlite', 'disk/b'), policy }),
        );
        await waiting('finalize');
        await leaveFree(disk, 0);
        await expect(writer.done).rejects.toThrow(/full|space/);
        await expect.poll(() => run('status', name)).toContain(`${disk} is full`);
        const status = await run('status', name);
        expect(status).toMatch(/writers waited .* at the step mirror, .* at the cutover/);
        expect(status).toContain(`quorumshift rollback ${name}`);
        expect(status).not.toMatch(/quorumshift finalize|finalize or roll back|you may.*finalize/);
        await run('rollback', name);
        expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });
        expect(await run('status', name)).toContain(`quorumshift replica drop ${name}`);
        await expectAll(writer.last);
      } finally {
        execFileSync('umount', ['--lazy', disk]);
      }
    },
  );

  // In the gate, decisions/live has these steps, and simulation/live wipes disks.
  test.runIf(isExhaustive)(
    'whose source is lost in the soak rolls back into a fresh instance [DUAL-8] [CUT-5] [I3]',
    async () => {
      const { client, replica } = environment;
      const writer = write();
      await client.start(input('rocksdb', { policy: { finalize: 'manual' } }));
      await waiting('finalize');
      const last = await writer.stop();
      await host.end('SIGKILL');
      await rm(join(environment.data, 'a'), { recursive: true });
      host = await environment.startHost();
      expect(await environment.store.read()).toMatchObject({
        mirror: null,
        former: { next: 'keep' },
      });
      await client.rollback(replica, 'test');
      await acceptLostSource();
      expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });
      await expectAll(last);
      expect(await environment.store.read()).toMatchObject({
        primary: { uris: { log: environment.uri('local', 'a/log') } },
        mirror: null,
        former: null,
      });
    },
  );

  test.runIf(isExhaustive)(
    'compares both sides during the soak, reports a lost source, and can still be finalized [EQ-2] [DUAL-8]',
    async () => {
      const { client, replica } = environment;
      const writer = write();
      const policy = { finalize: 'manual', validateEverySeconds: 1 } as const;
      await client.start(input('rocksdb', { policy }));
      const compared = (outcome: string) =>
        eventually(`a comparison in the soak: ${outcome}`, async () => {
          const { status } = await client.status(replica);
          return status?.results.some(
            (result) => result.did === 'soak-validate' && result.outcome === outcome,
          );
        });
      await compared('done');
      const last = await writer.stop();
      await host.end('SIGKILL');
      await rm(join(environment.data, 'a'), { recursive: true });
      host = await environment.startHost();
      await compared('lost');
      await client.finalize(replica);
      await acceptLostSource();
      expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
      await expectAll(last);
    },
  );

  test.runIf(isExhaustive)(
    'can follow one that was rolled back before its cutover, and renews a proof that has expired [EQ-2]',
    async () => {
      const { client, replica } = environment;
      await client.start(input('rocksdb', { id: 'first', policy: { approval: 'manual' } }));
      await waiting('approval');
      await client.rollback(replica, 'test');
      expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });

      const policy = { approval: 'manual', proofMaxAgeSeconds: 4 } as const;
      await client.start(input('rocksdb', { policy }));
      const { view } = await waiting('approval');
      const madeBy = Date.now();
      await eventually('its proof is too old', async () => Date.now() > madeBy + 4_000);
      // Nobody writes: the proof that is made anew has the digest that was approved.
      await client.approve(replica, view?.proof ?? { digest: '', generation: 0 });
      expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
      const status = await statusOf(client, replica);
      const swaps = status.results.filter(({ did }) => did === 'swap').map((swap) => swap.outcome);
      expect([swaps?.[0], swaps?.at(-1)]).toEqual(['stale', 'done']);
    },
  );

  test.runIf(isExhaustive)(
    'rolls back by itself if appends are too slow in the soak, or the probe fails [OPS-2] [CUT-5]',
    async () => {
      const { client, store } = environment;
      const writer = write();
      const strict = { probeEverySeconds: 1, probeFailures: 1, appendP99Ms: 0.001 } as const;
      const target = environment.uri('rocksdb', 'slow');
      await client.start(
        input('rocksdb', { id: 'slow', target, policy: { ...strict, finalize: 'manual' } }),
      );
      expect(await environment.outcome()).toMatchObject({
        outcome: 'rolled-back',
        reason: expect.stringContaining('append p99'),
      });

      const policy = { finalize: 'manual', probeEverySeconds: 1, probeFailures: 2 } as const;
      await client.start(input('sqlite', { policy }));
      await waiting('finalize');
      await writeFile(join(environment.root, 'sick'), '');
      const { outcome, reason } = await environment.outcome();
      expect([outcome, reason]).toEqual([
        'rolled-back',
        expect.stringContaining('the probe failed 2 times in the soak'),
      ]);
      await expectAll(await writer.stop());
      expect((await store.read())?.primary.uris.log).toBe(environment.uri('local', 'a/log'));
    },
  );

  // In the gate, simulation/live kills agents and storage hosts, and e2e/demo kills real ones.
  test.runIf(isExhaustive).each(['agent', 'storage host', 'control'] as const)(
    'has the same result if the %s is killed in its phases, forward and in the rollback [OPS-1] [CUT-5] [I1] [I13]',
    { timeout: timeLimits.journey },
    async (who) => {
      const { client, replica, store } = environment;
      const writer = write();
      const ownerOf = (name: 'agent' | 'control') => (name === 'control' ? plane : environment);
      const isChosen = (phase: Phase) =>
        phase !== 'finalize' && killedIn[who]?.includes(phase) !== false;
      const killIn = async (phases: readonly Phase[], begin: () => Promise<unknown>) => {
        const barriers = await Promise.all(
          phases.filter(isChosen).map((phase) => armBarrier(store, { phase })),
        );
        await begin();
        for (const barrier of barriers) {
          await barrier.reached();
          if (who === 'storage host') await host.end('SIGKILL');
          else await ownerOf(who).kill(who);
          await barrier.release();
          if (who === 'storage host') await restartHost();
          else await ownerOf(who).start(who);
        }
      };
      const policy = { finalize: 'manual', soakSeconds: 3600 } as const;
      await killIn(livePhases.forward, () => client.start(input('rocksdb', { policy })));
      await waiting('soak');
      await killIn(livePhases.rollback, () => client.rollback(replica, 'test'));
      expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });
      const last = who === 'storage host' ? writer.last : await writer.stop();
      expect(last).toBeGreaterThan(0n);
      await expectAll(last);
      expect(await store.read()).toMatchObject({
        primary: { uris: { log: environment.uri('local', 'a/log') } },
        mirror: null,
        former: null,
        migration: null,
      });
    },
  );
});
