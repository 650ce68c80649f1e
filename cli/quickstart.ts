/**
 * Demonstrates the main job on real input, on a fresh machine. A replica that real braft wrote (its
 * node was killed) is migrated from braft's files to RocksDB, rolled back, and migrated again for
 * good, by Temporal workflows on an embedded server. The agent is killed with -9 during the first
 * copy, and again during the second cutover.
 */
import { createReadStream, existsSync } from 'node:fs';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { createGunzip } from 'node:zlib';

import { unpackTar } from 'modern-tar/fs';
import pc from 'picocolors';

import { MigrationClient } from '../client/temporal/migration-client.ts';
import { fail } from '../core/errors.ts';
import { contractVersion } from '../core/ids.ts';
import { agentConfigSchema } from '../schemas/agent-config.ts';
import { migrationInputSchema } from '../schemas/migration.ts';
import { digestInstance } from '../storage/equivalence/state-digest.ts';
import { defaultFamilies } from '../storage/families/registry.ts';
import { nodeFileLayer } from '../storage/files/node-file-layer.ts';
import { endsText } from '../worker/agent/crash-counter.ts';
import { startDev } from '../worker/dev/dev.ts';
import { useOnlyOwnServers } from '../worker/dev/own-servers.ts';
import { connectClient } from '../worker/temporal/temporal-connection.ts';
import { identity } from './connection/identity.ts';
import { interruptedCode, onStop } from './stop-signals.ts';
import { printError } from './text/output.ts';
import { explained } from './text/quickstart-steps.ts';

const fixture = fileURLToPath(
  new URL('../../test/fixtures/braft/node-killed.tar.gz', import.meta.url),
);

const program = fileURLToPath(new URL('../../bin/quorumshift.mjs', import.meta.url));

const host = 'quickstart';
const replica = { cluster: 'kv', member: 'n1' };

/** The fixture is 250 kB. At this rate its copy is slow enough to watch and to kill. */
const slowBytesPerSecond = 64 * 1024;

/** Frequent enough that a short migration is seen to pass its phases. */
const watchIntervalMs = 200;

/**
 * A cutover passes in milliseconds. As the `repoint` hook, this holds it at the point where the
 * record names the copy, which is not yet at its path. It ends with the directory `$0`, or with us.
 */
const holdScript = `touch "$0/reached" || exit 0; while [ -d "$0" ] && kill -0 ${process.pid}; do sleep 0.1; done`;

/** The reasons to wait that need an operator, which the quickstart does not have. */
const needsOperator = ['failed', 'held', 'cancelled'];

async function quickstart(): Promise<void> {
  useOnlyOwnServers();
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-quickstart-'));
  const data = join(root, 'data');
  await mkdir(join(data, 'a'), { recursive: true });
  await pipeline(createReadStream(fixture), createGunzip(), unpackTar(join(data, 'a')));
  const source = `local://${join(data, 'a')}`;
  const target = `rocksdb://${join(data, 'b')}`;
  title('A replica that braft wrote; its node was killed');
  const before = await digestOf(source);
  say(`${source}\nits log, term, vote and snapshot have the digest ${before}`);

  const hold = join(root, 'hold');
  const settings = {
    host,
    stateDir: join(root, 'state'),
    roots: [data],
    reserveBytes: 0,
    // The directory was just created for this user only, so no other user's process is in it.
    mayNotLook: 'pass-over',
  };
  const configFile = join(root, 'agent.json');
  await writeFile(configFile, JSON.stringify(settings, null, 2));
  title('A Temporal server, a control worker, and the agent of this machine');
  let giveUp: (error: Error) => void = () => {};
  const agentFailed = new Promise<never>((_resolve, reject) => (giveUp = reject));
  const dev = await startDev({
    config: agentConfigSchema.parse({
      ...settings,
      hooks: { repoint: { exec: ['sh', '-c', holdScript, hold] } },
    }),
    log: say,
    agentOutput: () => {},
    onAgentEnd: ({ why, ends, isMany }) => {
      const reason = endsText(host, ends, why);
      if (isMany) giveUp(fail('agent.not-started', { host, reason }));
    },
  });
  try {
    const client = await connectClient(dev);
    const story = tell(new MigrationClient({ client, identity: identity(), keyDir: dev.keyDir }), {
      source,
      target,
      before,
      hold,
      killAgent: (step) => {
        const pid = dev.agentPid();
        if (pid === undefined) return;
        say(
          pc.yellow(
            `kill -9 ${pid}: the agent dies in the middle of the ${step}, and a new one continues`,
          ),
        );
        process.kill(pid, 'SIGKILL');
      },
    });
    await Promise.race([story, agentFailed, dev.ended]);
    await client.connection.close();
  } finally {
    await dev.stop();
  }
  const run = `node ${relative(process.env['INIT_CWD'] ?? process.cwd(), program)}`;
  title('What to try next');
  process.stdout.write(
    [
      `${run} inspect ${target}`,
      pc.dim('  shows what RocksDB holds now'),
      `${run} journal kv/n1 --state-dir ${settings.stateDir}`,
      pc.dim('  shows what was done to the replica, when, and who requested it'),
      `${run} dev --config ${configFile}`,
      pc.dim('  starts the same server and agent with the web page, for further migrations'),
      '',
    ].join('\n'),
  );
}

interface Story {
  readonly source: string;
  readonly target: string;
  readonly before: string;
  /** A cutover waits while this directory exists. */
  readonly hold: string;
  readonly killAgent: (step: string) => void;
}

async function tell(client: MigrationClient, story: Story): Promise<void> {
  const { source, target, before, hold, killAgent } = story;
  title('Migrate it to RocksDB');
  await start(client, story, 'first');
  let killed = false;
  await follow(client, 'soak', async (bytesDone) => {
    if (killed || bytesDone === 0) return;
    killed = true;
    killAgent('copy');
    await client.throttle(replica, null);
  });

  title('Roll back, which loses nothing until the migration is finalized');
  await client.rollback(replica, 'a demonstration in the quickstart');
  await follow(client, 'end');
  await requireDigest(source, before);

  title('Migrate it again, and finalize');
  await mkdir(hold);
  await start(client, story, 'second');
  await follow(client, 'soak', async (_bytesDone, phase) => {
    if (phase !== 'repoint' || !existsSync(hold)) return;
    while (!existsSync(join(hold, 'reached'))) await delay(watchIntervalMs);
    killAgent('cutover');
    await rm(hold, { recursive: true });
  });
  await client.finalize(replica);
  await follow(client, 'end');
  await requireDigest(target, before);
}

async function start(client: MigrationClient, story: Story, id: string): Promise<void> {
  const families = defaultFamilies();
  await client.start(
    migrationInputSchema.parse({
      contractVersion,
      // An external server may remember an earlier quickstart.
      migrationId: `${id}-${Date.now().toString(36)}`,
      replica,
      host,
      source: families.expand(story.source),
      target: families.expand(story.target),
      policy: { bytesPerSecond: id === 'first' ? slowBytesPerSecond : null },
      standalone: { by: identity(), note: 'the only replica of its group' },
      requestedBy: identity(),
    }),
  );
}

/**
 * Prints each completed step, until the migration soaks or has ended.
 * @throws `migration.needs-operator` when it waits for an operator
 */
async function follow(
  client: MigrationClient,
  until: 'soak' | 'end',
  onProgress: (bytesDone: number, phase?: string | null) => Promise<void> = async () => {},
): Promise<void> {
  let shown = until === 'end' ? ((await client.status(replica)).status?.results.length ?? 0) : 0;
  for await (const { status, progress } of client.watch(replica, { intervalMs: watchIntervalMs })) {
    const results = status?.results ?? [];
    for (const { did } of results.slice(shown)) {
      if (explained[did] !== undefined) say(`${pc.green('done')} ${explained[did]}`);
    }
    shown = results.length;
    await onProgress(progress?.bytesDone ?? 0, status?.phase);
    const waiting = status?.waiting ?? null;
    if (waiting !== null && needsOperator.includes(waiting.kind)) {
      throw new Error(`the migration waits: ${waiting.reason}`);
    }
    if (until === 'soak' && waiting?.kind === 'finalize') return;
  }
  say(`the migration has ended: ${(await client.result(replica)).outcome}`);
}

async function requireDigest(uri: string, wanted: string): Promise<void> {
  const found = await digestOf(uri);
  if (found !== wanted) throw new Error(`the digests differ: ${wanted} and ${found}`);
  say(pc.green(`read back from ${uri}: the same digest, nothing was lost`));
}

async function digestOf(uri: string): Promise<string> {
  const families = defaultFamilies();
  const instance = await families.open(families.expand(uri), 'read-only', {
    files: nodeFileLayer,
  });
  try {
    return (await digestInstance(instance)).root;
  } finally {
    await instance.close();
  }
}

function title(text: string): void {
  process.stdout.write(`\n${pc.bold(text)}\n`);
}

function say(text: string): void {
  process.stdout.write(`  ${text.replaceAll('\n', '\n  ')}\n`);
}

// The server and the agent end with this process.
onStop(() => process.exit(interruptedCode));
try {
  await quickstart();
} catch (error) {
  // Calls that still wait for the agent would keep the process alive.
  process.exit(printError('text', error));
}
