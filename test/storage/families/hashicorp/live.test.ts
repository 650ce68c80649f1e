/** The two families under a storage host, as a Go service uses them. */
import { lstat, readFile, rename } from 'node:fs/promises';
import { join } from 'node:path';

import { describe, expect, onTestFinished, test } from 'vitest';

import { runCli } from '../../../cli/run-cli.ts';
import { makeHostPlace } from '../../../host/support/host-process.ts';
import { appendMessage, openReplica, WriteStream } from '../../../host/support/host-session.ts';
import { replica, started } from '../../../host/support/hosts-of-a-test.ts';
import { KvCluster } from '../../../integrations/go/kv-cluster.ts';
import { hasAll, KvWriter } from '../../../integrations/go/kv-writer.ts';
import { timeLimits } from '../../../setup/time-limits.ts';
import { missing } from '../../../setup/toolchain.ts';
import {
  asLibraryEntry,
  expectedOf,
  libraryDump,
  oracle,
  raftEntry,
  unpack,
} from './raft-directories.ts';
import { isExhaustive } from '../../../setup/sampling.ts';

test('replica mirror warns of an unknown time format, until the URI names one [FAM-15]', async () => {
  const place = await makeHostPlace({ n1: 'wal' });
  await started(place);
  const target = `boltdb://${place.directory}/next`;
  expect(await replica(place, 'mirror', 'kv/n1', target)).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^warning: .*time=short.*replica drop kv\/n1/),
  });
  await replica(place, 'drop', 'kv/n1');
  expect(await replica(place, 'mirror', 'kv/n1', `${target}?time=short`)).toMatchObject({
    code: 0,
    stderr: '',
  });
});

describe.skipIf(missing('go'))('a Go service', () => {
  test('is adopted in place from raft.db, migrated live, and returns to the plain library [FAM-4] [FAM-12]', async () => {
    const name = 'boltdb-consul-1.7-gap';
    const place = await makeHostPlace({ n1: 'boltdb' });
    await rename(
      await unpack(name, join(place.directory, 'unpacked')),
      join(place.directory, 'n1'),
    );
    const host = await started(place);
    const { epoch } = await openReplica(host.client, 'n1');
    const stream = new WriteStream(host.client, 'n1', epoch);
    const added = [260n, 261n, 262n].map((index) => raftEntry(index, 2n));
    const target = join(place.directory, 'as-wal');
    const steps = [
      ['mirror', 'kv/n1', `wal://${target}`],
      ['prove', 'kv/n1'],
      ['cutover', 'kv/n1'],
    ];
    for (const [i, entry] of added.entries()) {
      expect((await replica(place, ...(steps[i] ?? []))).code).toBe(0);
      await stream.until(stream.send(appendMessage(entry.index - 1n, [entry])));
    }
    await stream.end();
    await host.end('SIGKILL');
    expect((await lstat(join(target, 'raft.db'))).isSymbolicLink()).toBe(true);
    expect(await readFile(join(target, 'quorumshift-time-format'), 'utf8')).toBe('none\n');
    const expected = await expectedOf(name);
    const entries = [
      ...expected.entries.filter(({ index }) => Number(index) > 241),
      ...added.map(asLibraryEntry),
    ];
    for (const [format, directory] of [
      ['boltdb', join(place.directory, 'n1')],
      ['wal', target],
    ] as const) {
      const { currentTerm, lastVoteCand, snapshots } = expected;
      expect(await libraryDump(format, directory)).toMatchObject({
        entries,
        currentTerm,
        lastVoteCand,
        snapshots,
      });
      await oracle('fill', format, directory, 5, 100);
    }
  });

  test.runIf(isExhaustive)(
    'a real cluster moves between boltdb, wal and rocksdb under writes, and loses none [CUT-1] [I1]',
    async () => {
      const kv = await KvCluster.start({
        families: ['boltdb', 'wal', 'rocksdb'],
        trailingLogs: 20,
      });
      onTestFinished(async () => void (await kv.stop()));
      const [first = ''] = kv.nodes;
      await kv.until('the cluster commits', () => kv.write(first, 'first', 'value of first'));
      const writer = new KvWriter(kv, 'a');
      for (const [i, family] of ['wal', 'sqlite', 'boltdb'].entries()) {
        const [node, address = ''] = [`n${i + 1}`, kv.nodes[i]];
        const socket = ['--socket', join(kv.directory(node), 'host-admin.sock')];
        for (const [command = '', ...rest] of [
          ['mirror', `${family}://${kv.directory(node)}/next`],
          ['prove'],
          ['cutover'],
          ['finalize'],
        ]) {
          if (command === 'mirror' || command === 'prove')
            await kv.until('a snapshot', () => kv.ask(address, '/snapshot'));
          const { code, stderr } = await runCli([
            'replica',
            command,
            `kv/${node}`,
            ...rest,
            ...socket,
          ]);
          expect(code, stderr).toBe(0);
        }
      }
      for (const name of ['n1 host', 'n3 host']) await kv.kill(name);
      await writer.stop();
      await hasAll(kv, ['first', ...writer.acknowledged]);
      for (const [format, node] of [
        ['wal', 'n1'],
        ['boltdb', 'n3'],
      ] as const) {
        const { entries, snapshots } = await libraryDump(format, join(kv.directory(node), 'next'));
        expect(entries.length).toBeGreaterThan(0);
        expect(snapshots).toEqual([expect.objectContaining({ sha256: expect.any(String) })]);
      }
    },
    timeLimits.journey,
  );
});
