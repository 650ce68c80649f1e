import { mkdir, readFile, rename, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { replicaText } from '../../../core/ids.ts';
import type { Phase } from '../../../core/phases.ts';
import { AdminClient } from '../../../host/protocol/admin-client.ts';
import { defaultFamilies } from '../../../storage/families/registry.ts';
import type { HostProcess } from '../../host/support/host-process.ts';
import { sharedTemporal } from '../../setup/shared-temporal.ts';
import { missing } from '../../setup/toolchain.ts';
import { configurationFile, SupervisedReplica } from '../stand-in-node/supervised-replica.ts';
import { eventually, MigrationEnvironment } from '../support/migration-environment.ts';
import { runCli } from '../support/run-cli.ts';
import { isExhaustive } from '../../setup/sampling.ts';

describe.skipIf(missing('temporal'))('the program of a running replica', () => {
  let environment: MigrationEnvironment;
  let replica: SupervisedReplica;
  let programs: string;
  let source: string;
  let name: string;

  beforeEach(async () => {
    environment = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hooks: replacementHooks,
    });
    programs = programsOf(environment.root);
    for (const version of ['v1', 'v2']) await makeProgram(version);
    await symlink('v1', join(programs, 'current'));
    source = await environment.unpack('node-killed', 'a');
    name = replicaText(environment.replica);
    const uris = defaultFamilies().expand(source);
    const program = join(programs, 'current/replica.mjs');
    [replica] = await Promise.all([
      SupervisedReplica.start(environment.root, uris, program),
      environment.start('agent'),
    ]);
    await replica.vote('10.0.0.1:8100:0:0');
    await replica.append('with-v1');
  });

  afterEach(async () => {
    await replica.stop();
    await environment.close();
  });

  test('a node’s program is upgraded without losing state although the agent is killed in every phase, and a later plan needs no --source [ROLL-1] [ROLL-2] [ROLL-4] [OPS-1] [I4] [I13]', async () => {
    const asked = ['--host', environment.host, '--binary', '--allow', 'unchecked-group'];
    const unknown = await runCli(environment, ['start', name, ...asked, '--standalone']);
    expect(unknown).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/--source is required/),
    });

    await arm('stop');
    await start();
    await killAgentIn(['stop', 'replace', 'start', 'probe']);
    await soaks();
    expect(await replica.state()).toMatchObject({ version: 'v2', log: `${source}/log` });
    await replica.append('with-v2');
    await replica.vote('10.0.0.2:8100:0:0');

    await environment.kill('agent');
    await environment.client.finalize(environment.replica);
    await environment.start('agent');
    expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });

    await servesAll('v2');
    expect(await environment.store.read()).toMatchObject({
      generation: 0,
      primary: { parkedTag: null, uris: { log: `${source}/log` } },
      migration: null,
      lastEnded: { id: 'm1', result: 'finalized', leftAside: [] },
    });

    const plan = await runCli(environment, ['plan', name, ...asked, '-o', 'json']);
    expect(plan.code, plan.stderr).toBe(0);
    expect(JSON.parse(plan.stdout)).toMatchObject({
      mode: 'binary',
      bytes: 0,
      steps: ['stop', 'replace', 'start', 'probe', 'soak', 'finalize'],
    });

    const elsewhere = `local://${environment.data}/none`;
    const wrong = await runCli(environment, ['plan', name, ...asked, '--source', elsewhere]);
    expect(wrong.code).toBe(3);
    expect(wrong.stdout).toMatch(/refused replica free: .*its primary is/);
    expect(wrong.stdout).toMatch(/refused instance present: .*does not exist/);
    expect(wrong.stdout).toContain('no data is copied');
  });

  test.runIf(isExhaustive)(
    'a program upgrade is rolled back from the soak with all later writes, although the agent is killed in every phase [ROLL-1] [ROLL-6] [CUT-5] [OPS-1]',
    async () => {
      await start();
      await soaks();
      await replica.append('with-v2');
      await arm('rollback-stop');
      await environment.client.rollback(environment.replica, 'test');
      await killAgentIn(['rollback-stop', 'replace-back', 'start-back', 'probe-back']);
      expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });

      await servesAll('v1');
      expect(await environment.store.read()).toMatchObject({
        generation: 0,
        primary: { parkedTag: null, uris: { log: `${source}/log` } },
        lastEnded: { result: 'rolled-back', leftAside: [] },
      });
    },
  );

  test('if a node’s new program does not start, the old program is restored [ROLL-6]', async () => {
    const broken = `import { writeFileSync } from 'node:fs';
      writeFileSync('${join(programs, 'broken')}', '');
      process.exit(1);`;
    await writeFile(join(programs, 'v2/replica.mjs'), broken);
    await start();
    expect(await environment.outcome()).toMatchObject({
      outcome: 'rolled-back',
      reason: expect.stringContaining('probe'),
    });
    await servesAll('v1');
  });

  test('the recover command finishes a program upgrade and rolls it back while the agent is down [OPS-6] [ROLL-4]', async () => {
    await arm('replace');
    await start();
    await eventually('its hook runs', async () => (await heldPhase()) === 'replace');
    await environment.kill('agent');
    await arm('none');
    const recover = ['recover', name, '--config', environment.configFile, '--yes'];
    const forward = await runCli(environment, recover);
    expect(forward.code, forward.stderr).toBe(0);
    await servesAll('v2');

    const reason = ['--standalone', '--note', 'it is the only member'];
    const back = await runCli(environment, [...recover, '--rollback', ...reason]);
    expect(back.code, back.stderr).toBe(0);
    await servesAll('v1');
    await environment.start('agent');
    expect(await environment.outcome()).toMatchObject({ outcome: 'rolled-back' });
  });

  async function makeProgram(version: string): Promise<void> {
    const replicaProcess = new URL('../stand-in-node/replica-process.js', import.meta.url).href;
    await mkdir(join(programs, version), { recursive: true });
    await writeFile(
      join(programs, version, 'replica.mjs'),
      `process.env.REPLICA_VERSION = '${version}';\nawait import('${replicaProcess}');\n`,
    );
  }

  async function start(): Promise<void> {
    const options = ['--host', environment.host, '--binary', '--source', source, '--id', 'm1'];
    const { code, stderr } = await runCli(environment, ['start', name, ...options, '--standalone']);
    expect(code, stderr).toBe(0);
  }

  /** Releases the hook that is held, and holds the hook of `phase`. */
  async function arm(phase: Phase | 'none'): Promise<void> {
    await writeFile(join(programs, 'hold.next'), phase);
    await rename(join(programs, 'hold.next'), join(programs, 'hold'));
  }

  function heldPhase(): Promise<string> {
    return readFile(join(programs, 'held'), 'utf8').catch(() => '');
  }

  /** Kills the agent in the middle of each phase's hook, which keeps running without the agent. */
  async function killAgentIn(phases: readonly Phase[]): Promise<void> {
    for (const [i, phase] of phases.entries()) {
      await eventually(`the hook of ${phase} runs`, async () => (await heldPhase()) === phase);
      expect((await environment.store.read())?.migration?.phase).toBe(phase);
      await environment.kill('agent');
      await arm(phases[i + 1] ?? 'none');
      await environment.start('agent');
    }
  }

  async function soaks(): Promise<void> {
    await eventually('the soak', async () => {
      const { run, status, failure } = await environment.client.status(environment.replica);
      const waiting = status?.waiting;
      if (run !== 'running') throw new Error(failure ?? `it has ended: ${status?.outcome}`);
      if (waiting?.kind === 'failed') throw new Error(waiting.reason);
      return waiting?.kind === 'finalize';
    });
  }

  async function servesAll(version: string): Promise<void> {
    expect(await replica.state()).toMatchObject({ version, log: `${source}/log` });
    const { appended, voted } = replica;
    expect(await replica.remembered()).toEqual({ appended, voted });
    await replica.append(`then-with-${version}`);
  }
});

describe.skipIf(missing('temporal'))('the program of a replica with a storage host', () => {
  let environment: MigrationEnvironment;
  let host: HostProcess;

  beforeEach(async () => {
    environment = await MigrationEnvironment.create({
      ...(await sharedTemporal()),
      hooks: notingHooks,
    });
    [host] = await Promise.all([environment.startHost(), environment.start('agent')]);
  });

  afterEach(async () => {
    await host.end('SIGKILL');
    await environment.close();
  });

  test('a storage host that is killed during a node’s program upgrade serves the replica again, and the upgrade finishes [ROLL-1] [OPS-1]', async () => {
    const before = await environment.store.read();
    const source = environment.uri('local', 'a');
    const input = { ...environment.input({ source, target: source }), mode: 'binary' as const };
    await environment.client.start(input);
    const { root } = environment;
    await eventually('the program is being replaced', async () =>
      (await noted(root)).endsWith('replace forward\n'),
    );
    await host.end('SIGKILL');
    host = await environment.startHost();
    const { adminSocket: socket } = environment.hostPlace;
    const shown = await AdminClient.use({ socket }, (client) =>
      client.show(replicaText(environment.replica)),
    );
    expect(shown.refusal).toBe('');

    await writeFile(join(root, 'go'), '');
    expect(await environment.outcome()).toMatchObject({ outcome: 'finalized' });
    expect(await noted(root)).toBe('stop forward\nreplace forward\nstart forward\nprobe forward\n');
    const after = await environment.store.read();
    expect(after?.primary).toEqual(before?.primary);
    expect(after?.generation).toBe(before?.generation);
  });
});

const hookNames = ['stop', 'replace', 'start', 'probe'];

function programsOf(root: string): string {
  return join(root, 'programs');
}

function replacementHooks(root: string): Record<string, unknown> {
  const script = fileURLToPath(new URL('../stand-in-node/replacement-hook.js', import.meta.url));
  return Object.fromEntries(
    hookNames.map((hook) => {
      const exec = [process.execPath, script, hook, configurationFile(root), programsOf(root)];
      return [hook, { exec, timeoutSeconds: 30 }];
    }),
  );
}

/** Returns hooks that log their runs. The replace hook also waits until the file `go` exists. */
function notingHooks(root: string): Record<string, unknown> {
  const note = `echo "$QUORUMSHIFT_PHASE $QUORUMSHIFT_DIRECTION" >> ${root}/noted`;
  const wait = `while [ ! -e ${root}/go ]; do sleep 0.05; done`;
  return Object.fromEntries(
    hookNames.map((hook) => {
      const script = hook === 'replace' ? `${note}; ${wait}` : note;
      return [hook, { exec: ['/bin/sh', '-c', script], timeoutSeconds: 30 }];
    }),
  );
}

function noted(root: string): Promise<string> {
  return readFile(join(root, 'noted'), 'utf8').catch(() => '');
}
