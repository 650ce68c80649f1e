/** The real libraries, on each version of go-msgpack, read what Quorumshift has written. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { promisify } from 'node:util';

import { beforeAll, describe, expect, test } from 'vitest';

import { batchOf } from '../../../../storage/entry-batch.ts';
import { go } from '../../../integrations/go/go-module.ts';
import { timeLimits } from '../../../setup/time-limits.ts';
import { missing } from '../../../setup/toolchain.ts';
import { copyBetween } from './copy-between.ts';
import { opened, raftEntry, scratch } from './raft-directories.ts';

describe.skipIf(missing('go')).each([
  { version: '0.5.5', modfile: '0.5.5.mod', reads: ['long'] },
  { version: '1.1.5', modfile: '1.1.5.mod', reads: ['short'] },
  { version: '2', modfile: 'go.mod', reads: ['short', 'long'] },
])('a program on go-msgpack $version [FAM-15]', ({ version, modfile, reads }) => {
  const path = resolve(`dist/msgpack-${version}`);
  const program = async (...args: string[]) => (await promisify(execFile)(path, args)).stdout;

  beforeAll(async () => {
    const build = ['build', '-buildvcs=false', '-modfile', modfile, '-o', path, '.'];
    const built = await go('test/storage/families/hashicorp/msgpack-versions', build);
    expect(built).toEqual({ code: 0, output: '' });
  }, timeLimits.journey);

  test('finds each entry of a copy with the bytes that it wrote', async () => {
    const root = await scratch();
    await program('odd', `${root}/a`);
    await copyBetween(`boltdb://${root}/a`, `boltdb://${root}/b`);
    const stored = await program('dump', `${root}/a`);
    expect(stored.match(/^stored /gm)).toHaveLength(117);
    expect(await program('dump', `${root}/b`)).toBe(stored);
  });

  test('starts on a state that was in another family, and has been appended to', async () => {
    const root = await scratch();
    expect(await program('run', `${root}/a`, '11')).toBe('11');
    await copyBetween(`boltdb://${root}/a`, `sqlite://${root}/b`);
    await copyBetween(`sqlite://${root}/b`, `boltdb://${root}/c`);
    const id = await opened(
      `boltdb://${root}/c`,
      async (instance) => {
        const { lastIndex: after, meta, snapshot } = instance.state();
        // One of the two is a command.
        const entries = [1n, 2n].map((n) => raftEntry(after + n, meta.term));
        await instance.apply({ entries: { after, batches: [batchOf(entries)] } });
        return Buffer.from(snapshot?.auxiliary.get('ID') ?? []).toString();
      },
      { mode: 'read-write' },
    );
    const meta = (side: string) => readFile(`${root}/${side}/snapshots/${id}/meta.json`, 'utf8');
    expect(await meta('c')).toBe(await meta('a'));
    expect(await program('run', `${root}/c`, '3')).toBe('15');
  });

  test(`reads only ${reads.join(' and ')} times, which the URI's option selects`, async () => {
    const root = await scratch();
    await program('run', `${root}/a`, '3');
    const started: string[] = [];
    for (const time of ['short', 'long']) {
      await copyBetween(`boltdb://${root}/a`, `boltdb://${root}/${time}?time=${time}`);
      if ((await program('run', `${root}/${time}`, '0').catch(String)) === '3') started.push(time);
    }
    expect(started).toEqual(reads);
  });
});
