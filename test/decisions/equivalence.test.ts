/** Every part of a state counts in a comparison, and in the check of an earlier proof. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import type { Instance, SnapshotMeta } from '../../storage/contracts.ts';
import { checkProof, type ProofVerdict } from '../../storage/equivalence/check-proof.ts';
import { compareInstances } from '../../storage/equivalence/compare.ts';
import { makeProof } from '../../storage/equivalence/proof.ts';
import { ReadBack } from '../../storage/equivalence/read-back.ts';
import { digestInstance } from '../../storage/equivalence/state-digest.ts';
import { createLocalFamily } from '../../storage/families/local/family.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { appendOf, snapshotOf, voteA, voteB } from '../../storage/testing/conformance-env.ts';
import {
  applyToInstance,
  type ModelFile,
  type ModelMutation,
} from '../../storage/testing/state-model.ts';

const family = createLocalFamily({ maxSegmentBytes: 100_000 });

/** An instance with 200 entries, which span several leaves of the digest, and then `changes`. */
async function stateWith(...changes: readonly ModelMutation[]): Promise<Instance> {
  const root = mkdtempSync(join(tmpdir(), 'equivalence-'));
  const instance = await family.open(family.expand(`local://${root}`), 'create', { files });
  onTestFinished(() => instance.close().then(() => rmSync(root, { recursive: true })));
  for (const change of [appendOf(0n, 200), ...changes]) await applyToInstance(instance, change);
  return instance;
}

function snapshot(file: Partial<ModelFile> = {}, meta: Partial<SnapshotMeta> = {}): ModelMutation {
  const usual = { path: 'a', content: Buffer.from('one'), userMeta: null };
  return {
    snapshot: { meta: { ...snapshotOf(4n, 'four').meta, ...meta }, files: [{ ...usual, ...file }] },
  };
}

const key = (value: string): ModelMutation => ({
  meta: { auxiliary: new Map([['k', Buffer.from(value)]]) },
});
const vote = (votedFor: Buffer): ModelMutation => ({ meta: { votedFor } });
const unchanged = { meta: { term: 1n } };
const rewritten = { truncate: { lastKept: 69n }, ...appendOf(69n, 131, 2n) };
const trimmed = { truncate: { firstKept: 3n } };

test.for<[string, string, ModelMutation, ModelMutation?]>([
  ['log at index 1 (structural)', '3..200', trimmed],
  ['log at index 1 (structural)', 'empty at 300', { reset: 300n }],
  ['log at index 70 (content)', 'term 2, type 2, payload "entry 70 of term 2"', rewritten],
  ['log at index 201 (freshness)', '1..202', appendOf(200n, 2)],
  ['metadata term (freshness)', '2', { meta: { term: 2n } }],
  ['metadata votedFor (freshness)', 'none', unchanged, vote(voteA)],
  ['metadata votedFor (content)', '"127.0.0.1:8301:0"', vote(voteB), vote(voteA)],
  ['metadata auxiliary/k (structural)', 'none', unchanged, key('a')],
  ['metadata auxiliary/k (content)', 'of 65 bytes', key('b'.repeat(65)), key('a')],
  ['snapshot (snapshot) (structural)', 'at 4', snapshot()],
  [
    'snapshot lastIncludedIndex (freshness)',
    '5',
    snapshot({}, { lastIncludedIndex: 5n }),
    snapshot(),
  ],
  ['snapshot lastIncludedTerm (content)', '2', snapshot({}, { lastIncludedTerm: 2n }), snapshot()],
  ['snapshot a (structural)', 'absent', snapshot({ path: 'b' }), snapshot()],
  [
    'snapshot a (content)',
    '3 bytes, no user metadata',
    snapshot({ content: Buffer.from('two') }),
    snapshot(),
  ],
  [
    'snapshot a (content)',
    '3 bytes, user metadata of 3 bytes',
    snapshot({ userMeta: Buffer.of(10, 1, 7) }),
    snapshot(),
  ],
  ['snapshot a (content)', 'unlisted, 3 bytes', snapshot({ listing: 'unlisted' }), snapshot()],
  [
    'snapshot a (content)',
    'listed but not',
    snapshot({ listing: 'absent', content: Buffer.of() }),
    snapshot(),
  ],
])('%s: %s is found from both sides, and never remembered as equal [EQ-1] [EQ-4]', async (row) => {
  const [place, value, change, other = unchanged] = row;
  const [a, b, readBack] = [await stateWith(change), await stateWith(other), new ReadBack()];
  const summary = async (...sides: [Instance, Instance]): Promise<string> => {
    const compared = await compareInstances(...sides, { readBack });
    return compared.equal ? 'equal' : compared.report.summary;
  };
  expect(await summary(a, b)).toContain(`${place}: ${value}`);
  const reversed = await summary(b, a);
  expect(reversed).toContain(place);
  expect(reversed).toContain(`versus ${value}`);
});

test.for<[string, Partial<ModelFile>]>([
  ['size', { content: Buffer.from('three') }],
  ['user metadata', { userMeta: Buffer.of(10, 1, 7) }],
  ['listing', { listing: 'unlisted' }],
])('a file that was found equal is read again if its %s changes [EQ-5]', async ([, change]) => {
  const [a, b, readBack] = [
    await stateWith(snapshot()),
    await stateWith(snapshot()),
    new ReadBack(),
  ];
  expect(await compareInstances(a, b, { readBack })).toHaveProperty('equal', true);
  expect(readBack.knownFile({ path: 'a', bytes: 3, userMeta: null })).not.toBeNull();
  await applyToInstance(b, snapshot(change));
  expect(await compareInstances(a, b, { readBack })).toHaveProperty('equal', false);
});

test.for<[string, ProofVerdict, ModelMutation, ModelMutation?]>([
  ['no change', 'as-proven', unchanged],
  [
    'its unlisted file',
    'as-proven',
    snapshot({ listing: 'unlisted' }),
    snapshot({ listing: 'unlisted' }),
  ],
  ['later entries', 'log-as-proven', appendOf(200n, 1)],
  ['entries after an empty cut', 'log-as-proven', unchanged, { truncate: { lastKept: 0n } }],
  ['a compacted log', 'trimmed', trimmed],
  ['earlier entries', 'log-differs', unchanged, trimmed],
  ['fewer entries', 'log-differs', { truncate: { lastKept: 199n } }],
  ['other entries', 'log-differs', rewritten],
])('a state with %s is %s [EQ-3]', async ([, verdict, now, then = unchanged]) => {
  const proven = await stateWith(then);
  const side = { uris: proven.uris, digest: await digestInstance(proven) };
  const proof = makeProof({
    migrationId: 'm1',
    generation: 1,
    source: side,
    target: side,
    createdAt: '',
  });
  expect(await checkProof(proof, await stateWith(now))).toBe(verdict);
});
