import { join } from 'node:path';

import { afterEach, describe, expect, test } from 'vitest';

import { runCli } from '../../cli/run-cli.ts';
import { isLong } from '../../setup/long.ts';
import { missing } from '../../setup/toolchain.ts';
import { KvCluster } from './kv-cluster.ts';
import { hasAll, KvWriter } from './kv-writer.ts';

let cluster: KvCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

/** `quorumshift replica <…>` at the host of this node. */
async function replica(kv: KvCluster, node: string, ...args: readonly string[]): Promise<void> {
  const socket = join(kv.directory(node), 'host-admin.sock');
  const [command = '', ...rest] = args;
  const { code, stderr } = await runCli([
    'replica',
    command,
    `kv/${node}`,
    ...rest,
    '--socket',
    socket,
  ]);
  expect(code, stderr).toBe(0);
}

/** A cluster that commits, with three clients that write to it. */
async function written() {
  const kv = await KvCluster.start();
  cluster = kv;
  const [first = ''] = kv.nodes;
  await kv.until('the cluster commits', () => kv.write(first, 'first', 'value of first'));
  const writers = ['a', 'b', 'c'].map((name) => new KvWriter(kv, name));
  const acknowledged = () => ['first', ...writers.flatMap((writer) => writer.acknowledged)];
  return { kv, writers, acknowledged };
}

/** Where the nodes move to, one after the other: they begin on local, rocksdb and sqlite. */
const rounds = [
  ['rocksdb', 'sqlite', 'local'],
  ['sqlite', 'local', 'rocksdb'],
  ['local', 'rocksdb', 'sqlite'],
].slice(0, isLong ? 3 : 1);

describe.skipIf(missing('go'))('the hashicorp/raft example', () => {
  // At random, soak/live-soak.test.ts kills them in every run.
  test.runIf(isLong)(
    'hosts and nodes are killed under load: it goes on, and no acknowledged write is lost [I1]',
    async () => {
      const { kv, writers, acknowledged } = await written();
      for (const name of kv.names) {
        await kv.kill(name);
        const before = acknowledged().length;
        await kv.until(`commits after ${name} was killed`, async () => {
          return acknowledged().length >= before + 20;
        });
      }
      await Promise.all(writers.map((writer) => writer.stop()));
      await hasAll(kv, acknowledged());
      expect(await kv.stop()).toBe(0);
    },
  );

  test('every node moves to another family (to every one by QUORUMSHIFT_LONG=1) while it is written, and is killed on the last: no acknowledged write is lost [CUT-1] [CUT-4] [DUAL-3] [ROLL-4] [ROLL-5] [I1]', async () => {
    const { kv, writers, acknowledged } = await written();
    for (const [round, families] of rounds.entries()) {
      for (const [i, node] of ['n1', 'n2', 'n3'].entries()) {
        const family = families[i] ?? '';
        const before = acknowledged().length;
        await replica(kv, node, 'mirror', `${family}://${kv.directory(node)}/next-${round}`);
        await replica(kv, node, 'prove');
        await replica(kv, node, 'cutover');
        await replica(kv, node, 'finalize');
        expect(acknowledged().length).toBeGreaterThan(before);
      }
    }
    for (const name of ['n1 host', 'n2 host', 'n3 host']) await kv.kill(name);
    await Promise.all(writers.map((writer) => writer.stop()));
    await hasAll(kv, acknowledged());
    const { pids } = kv;
    expect(await kv.stop()).toBe(0);
    for (const pid of pids) expect(() => process.kill(pid, 0)).toThrow('ESRCH');
  }, 300_000);
});
