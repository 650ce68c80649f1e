/** The start of a single migration whose agent cannot ask the group for its health [AVAIL-1]. */
import { expect, onTestFinished, test } from 'vitest';

import type { AgentContext } from '../../../activities/agent-context.ts';
import { preflight } from '../../../activities/preflight/preflight.ts';
import { contractVersion } from '../../../core/ids.ts';
import type { MigrationInput } from '../../../schemas/migration.ts';
import { textField } from '../../../storage/braft-payloads/protobuf.ts';
import { batchOf, EntryType } from '../../../storage/entry-batch.ts';
import { nodeFileLayer as files } from '../../../storage/files/node-file-layer.ts';
import { migrationInput, replica } from '../steps/machine-driver.ts';
import { families, planMachine } from './plan-machine.ts';

interface Case {
  readonly scheme?: string;
  /** The ports of each configuration in the log. A negative one is an old peer. */
  readonly logged?: readonly (readonly number[])[];
  readonly isOpen?: boolean;
  readonly input?: Partial<MigrationInput>;
  readonly allow?: 'unchecked-group'[];
  readonly context?: Partial<AgentContext>;
  readonly isSingleStart?: false;
}

/** The `local` source begins with a snapshot of two peers, and any other is empty. */
async function verdictOf(given: Case): Promise<string> {
  const machine = await planMachine();
  const source = given.scheme
    ? families.expand(`${given.scheme}://${machine.data}/own`)
    : machine.source;
  const instance = await families.open(source, given.scheme ? 'create' : 'read-write', { files });
  await instance.apply({ meta: { term: 3n, votedFor: null } });
  for (const ports of given.logged ?? []) {
    const after = instance.state().lastIndex;
    const peers = ports.map((port) => textField(port < 0 ? 2 : 1, `127.0.0.1:${Math.abs(port)}:0`));
    const entry = { index: after + 1n, term: 3n, type: EntryType.CONFIGURATION };
    const batches = [batchOf([{ ...entry, payload: Buffer.concat(peers) }])];
    await instance.apply({ entries: { after, batches } });
  }
  if (given.isOpen === true) onTestFinished(() => instance.close());
  else await instance.close();
  const target = families.expand(`rocksdb://${machine.data}/second`);
  const plain = migrationInput('m1', { source, target });
  const policy = { ...plain.policy, ...(given.allow && { allow: given.allow }) };
  const input = { ...plain, policy, standalone: null, ...given.input };
  const context = { ...machine.context, ...given.context };
  const scope = given.isSingleStart ?? { isSingleStart: true as const };
  const request = { contractVersion, agentId: context.agentId, replica, input, ...scope } as const;
  const { findings } = await preflight(context, request);
  const found = findings.find(({ check }) => check === 'group checked');
  return found === undefined ? 'none' : `${found.status}: ${found.measured}; ${found.remedy}`;
}

const adapter = { view: () => Promise.reject(new Error('down')), transferLeadership: null };

test.for<[string, Case, RegExp]>([
  ['a snapshot of two', {}, /^failed: .*shows 2 members.*"--allow unchecked-group"/],
  ['a group that has grown', { logged: [[1], [1, 2, 3]] }, /^failed: .*shows 3 members/],
  ['a group that has shrunk to one', { logged: [[1, 2], [1]] }, /^passed/],
  ['a group that is shrinking', { logged: [[1, -1, -2]] }, /^failed: .*shows 2 members/],
  ['one voter that is running', { logged: [[1]], isOpen: true }, /^passed/],
  ['one voter in a database', { scheme: 'sqlite', logged: [[1]] }, /^passed/],
  ['a locked database', { scheme: 'sqlite', logged: [[1]], isOpen: true }, /^failed: .*not show/],
  ['no configuration', { scheme: 'sqlite' }, /^failed: .*does not show its voters/],
  ['the override', { allow: ['unchecked-group'] }, /^warning: /],
  ['a standalone start', { input: { standalone: { by: 'ann', note: 'alone' } } }, /^none/],
  ['an adapter', { context: { memberAdapter: () => adapter } }, /^none/],
  ['a rollout, or a repeated preflight', { isSingleStart: false }, /^none/],
])('the preflight with %s', async ([, given, expected]) => {
  expect(await verdictOf(given)).toMatch(expected);
});
