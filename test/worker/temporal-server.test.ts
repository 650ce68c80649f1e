import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, Connection } from '@temporalio/client';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';

import { messageOf } from '../../core/errors.ts';
import { startOwnServer } from '../../worker/dev/own-server.ts';
import { createWorker } from '../../worker/temporal/create-worker.ts';
import { connectWorker } from '../../worker/temporal/worker-connection.ts';
import { startTemporalServer, type TemporalServer } from '../../worker/dev/temporal-server.ts';
import { runCli } from '../cli/run-cli.ts';
import { missing } from '../setup/toolchain.ts';

let scratch: string;
const started: TemporalServer[] = [];

beforeAll(async () => {
  scratch = await mkdtemp(join(tmpdir(), 'quorumshift-server-'));
});

afterAll(async () => {
  for (const server of started) await server.kill();
  await rm(scratch, { recursive: true, force: true });
});

async function start(options: { port?: number } = {}): Promise<TemporalServer> {
  const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
  const dbFile = join(scratch, 'temporal.db');
  const server = await startTemporalServer({ bin, dbFile, ...options });
  started.push(server);
  return server;
}

async function withClient<Result>(
  server: TemporalServer,
  work: (client: Client) => Promise<Result>,
): Promise<Result> {
  const connection = await Connection.connect({ address: server.address });
  try {
    return await work(new Client({ connection, namespace: server.namespace }));
  } finally {
    await connection.close();
  }
}

async function startWorkflow(client: Client, workflowId: string): Promise<void> {
  await client.workflow.start('nobody', { workflowId, taskQueue: 'nobody' });
}

async function status(client: Client, workflowId: string): Promise<string> {
  return (await client.workflow.getHandle(workflowId).describe()).status.name;
}

describe.skipIf(missing('temporal'))('a development server', () => {
  test('keeps its workflows when it is killed or stopped, and restarted on the same file and port', async () => {
    const first = await start();
    const port = Number(first.address.split(':')[1]);
    await withClient(first, (client) => startWorkflow(client, 'before-kill'));
    await first.kill();
    for (const name of ['temporal.db', 'temporal.db-wal'])
      expect((await stat(join(scratch, name))).mode & 0o777).toBe(0o600);

    const second = await start({ port });
    expect(await withClient(second, (client) => status(client, 'before-kill'))).toBe('RUNNING');
    await withClient(second, (client) => startWorkflow(client, 'before-stop'));
    await second.stop();

    const third = await start({ port });
    expect(third.address).toBe(first.address);
    expect(await withClient(third, (client) => status(client, 'before-stop'))).toBe('RUNNING');
  });

  test('on a port that is taken fails with the server’s last output', async () => {
    const port = Number(started.at(-1)?.address.split(':')[1]);
    await expect(start({ port })).rejects.toMatchObject({
      code: 'temporal.start-failed',
      message: expect.stringMatching(
        new RegExp(`in use.*process ${started.at(-1)?.pid} holds it \\(.*temporal`),
      ),
    });
  });

  test('that has had no migration lists none', async () => {
    const env = { TEMPORAL_ADDRESS: started.at(-1)?.address };
    const listed = await runCli(['list'], { env });
    expect(listed).toMatchObject({ code: 0, stderr: '' });
    expect(listed.stdout.toString()).toMatch(/^no migrations/);
  });
});

describe.skipIf(missing('temporal'))('a server whose port is taken after the check', () => {
  /** In its first `collisions` starts, the server's metrics take the frontend's port. */
  async function startColliding(collisions: number): Promise<TemporalServer> {
    const bin = join(scratch, `colliding-${collisions}`);
    const script = `#!/bin/sh
      echo >> "$0.starts"
      port=$(echo "$*" | sed 's/.* --port \\([0-9]*\\).*/\\1/')
      [ "$(wc -l < "$0.starts")" -gt ${collisions} ] || set -- "$@" --metrics-port "$port"
      exec '${process.env['QUORUMSHIFT_TEMPORAL_BIN']}' "$@"`;
    await writeFile(bin, script, { mode: 0o755 });
    const server = await startTemporalServer({ bin, dbFile: `${bin}.db` });
    started.push(server);
    return server;
  }

  test('is started again', async () => {
    const server = await startColliding(1);
    await withClient(server, (client) => startWorkflow(client, 'second-start'));
    expect(await withClient(server, (client) => status(client, 'second-start'))).toBe('RUNNING');
  });

  test('fails in the end with that cause, and without the stacks of its panic', async () => {
    const message = await startColliding(100).then(String, messageOf);
    expect(message).toContain('bind: address already in use');
    expect(message).not.toContain('goroutine');
  });
});

test('a server that prints more than a pipe holds continues, and its last output is reported', async () => {
  const bin = join(scratch, 'talkative');
  const script = '#!/bin/sh\nseq 200000; seq 200000 >&2; echo the schema is too new >&2\n';
  await writeFile(bin, script, { mode: 0o755 });
  await expect(startTemporalServer({ bin, dbFile: `${bin}.db` })).rejects.toThrow(
    /the process has exited.*the schema is too new/s,
  );
});

test('a missing program fails to start at once, and is named', async () => {
  const bin = join(scratch, 'absent');
  const failing = startTemporalServer({ bin, dbFile: join(scratch, 'unused.db') });
  await expect(failing).rejects.toMatchObject({
    code: 'temporal.start-failed',
    message: expect.stringContaining('ENOENT'),
  });
});

test.skipIf(missing('temporal'))(
  'a server that exits while its workers are created is restarted, but not later',
  async () => {
    let pid = 0;
    const bin = process.env['QUORUMSHIFT_TEMPORAL_BIN'] ?? '';
    const lines: string[] = [];
    const log = (line: string) => void lines.push(line);
    const server = await startOwnServer(
      { bin, dbFile: join(scratch, 'own.db'), onSpawn: (spawned) => (pid = spawned) },
      log,
    );
    onTestFinished(() => server.stop());
    const connection = await connectWorker(server, log);
    process.kill(pid, 'SIGKILL');
    const worker = await createWorker({
      connection,
      taskQueue: 'any',
      activities: { none: async () => {} },
    });
    await worker.runUntil(async () => {});
    await connection.close();
    expect(lines.join()).toContain('is restarting');

    server.endStartup?.();
    process.kill(pid, 'SIGKILL');
    await expect(server.failed).rejects.toThrow('has exited');
  },
);
