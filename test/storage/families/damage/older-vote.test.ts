import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, describe, expect, test } from 'vitest';

import type { MetaUpdate } from '../../../../storage/contracts.ts';
import { voteFileName } from '../../../../storage/engines/vote-file.ts';
import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { appendOf, voteA, voteB } from '../../../../storage/testing/conformance-env.ts';
import { applyToInstance } from '../../../../storage/testing/state-model.ts';
import { opened } from './damage-map.ts';

const root = await mkdtemp(join(tmpdir(), 'quorumshift-votes-'));
afterAll(() => rm(root, { recursive: true, force: true }));

const families = defaultFamilies();
const vote: MetaUpdate = { term: 3n, votedFor: voteA };

/** The keys of hashicorp/raft in term 3. */
function rawVote(term: number, candidate?: Uint8Array): MetaUpdate {
  const auxiliary = new Map<string, Uint8Array>([
    ['CurrentTerm', Buffer.alloc(8).fill(3, 7)],
    ['LastVoteTerm', Buffer.alloc(8).fill(term, 7)],
  ]);
  return { auxiliary: candidate ? auxiliary.set('LastVoteCand', candidate) : auxiliary };
}

/** The vote's term is saved, and the candidate is still from the save before. */
const openVote = (candidate: Uint8Array): MetaUpdate => ({
  ...rawVote(3, candidate),
  votedFor: null,
});

describe.each(['rocksdb', 'sqlite'])(
  'a %s database with writes after its vote file’s',
  (scheme) => {
    async function written(meta: MetaUpdate, { appends }: { appends: boolean }): Promise<string> {
      const path = await mkdtemp(join(root, scheme));
      const instance = await families.open(families.expand(`${scheme}://${path}`), 'create', {
        files,
      });
      await instance.apply({ meta });
      if (appends) await applyToInstance(instance, appendOf(0n, 1));
      await instance.close();
      return path;
    }

    async function openedWith(database: MetaUpdate, file: MetaUpdate): Promise<unknown[]> {
      const path = await written(database, { appends: true });
      const other = await written(file, { appends: false });
      await writeFile(
        join(path, 'db', voteFileName),
        await readFile(join(other, 'db', voteFileName)),
      );
      const uri = `${scheme}://${path}`;
      return [await opened(uri, 'read-only'), await opened(uri, 'read-write')];
    }

    test.each<[string, MetaUpdate, MetaUpdate]>([
      ['an older term', { term: 2n, votedFor: voteA }, vote],
      ['no vote', { term: 3n }, vote],
      ['another vote', { term: 3n, votedFor: voteB }, vote],
      ['an older vote of hashicorp/raft', rawVote(2, voteA), rawVote(3, voteA)],
      ['the previous term’s candidate', openVote(voteB), rawVote(3, voteA)],
      ['no candidate', rawVote(3), rawVote(3, voteA)],
    ])('is refused with %s [FAM-11]', async (_, database, file) => {
      const refusal = { code: 'data.corrupt' };
      expect(await openedWith(database, file)).toMatchObject([refusal, refusal]);
    });

    test.each<[string, MetaUpdate, MetaUpdate]>([
      ['a later term', { term: 4n }, vote],
      ['the term’s first vote', vote, { term: 3n }],
      ['a vote that hashicorp/raft is saving again', openVote(voteA), rawVote(3, voteA)],
    ])('opens with %s', async (_, database, file) => {
      expect(await openedWith(database, file)).not.toContainEqual(expect.any(Error));
    });
  },
);
