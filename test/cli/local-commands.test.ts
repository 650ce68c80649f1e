/** What the commands that need no Temporal say of a replica on this machine. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { storeOf } from '../../cli/connection/machine-record.ts';
import { localText } from '../../cli/text/record-text.ts';
import { bindingRecordSchema } from '../../schemas/binding-record.ts';
import { heldTag } from '../../storage/binding/record/holder-file.ts';
import { announceLocalPause } from '../../worker/agent/crash-counter.ts';
import { scratch } from '../storage/families/hashicorp/raft-directories.ts';
import { runCli } from './run-cli.ts';

const golden = await readFile('test/golden/binding-2.json', 'utf8');
const record = bindingRecordSchema.parse(JSON.parse(golden));

/** A state directory in which `c1/m1` has an open migration. */
async function openMachine() {
  const stateDir = `${await scratch()}/a state`;
  const { directory } = storeOf(record.replica, stateDir);
  await mkdir(directory.root, { recursive: true });
  await writeFile(directory.record, golden);
  await announceLocalPause(stateDir);
  const local = async (...words: string[]) => {
    const result = await runCli([...words, '--local', 'c1/m1', '--state-dir', stateDir]);
    expect(result).toMatchObject({ code: 0, stderr: '' });
    return result.stdout.toString();
  };
  return { stateDir, directory, local };
}

test('the safe commands of a status repeat its paths', async () => {
  const { stateDir, local } = await openMachine();
  const text = await local('status');
  for (const command of ['resume', 'rollback'])
    expect(text).toContain(`quorumshift ${command} c1/m1 --from-record --state-dir '${stateDir}'`);
  expect(text).toMatch(/quorumshift recover c1\/m1 .*with the --config/);
  const held = { ...record, primary: { ...record.primary, parkedTag: heldTag } };
  expect(localText(held, { served: null, socket: '/run/a' })).toContain('c1/m1 --socket /run/a ');
  expect(localText(held, { served: null })).not.toMatch(/--socket|--state-dir|--config/);
});

test('a local resume promises no workflow that may not exist [OPS-19]', async () => {
  const { directory, local } = await openMachine();
  expect(await local('pause')).not.toContain('warning');
  expect(await local('resume')).toMatch(/^If its migration has a workflow.*\nOtherwise/m);
  await local('pause');
  await writeFile(directory.record, JSON.stringify({ ...JSON.parse(golden), migration: null }));
  expect(await local('resume')).toBe(
    'changed nothing, because c1/m1 has no open migration on this machine\n',
  );
});

test('a local pause and a resume take effect without the journal, and warn [OPS-19]', async () => {
  const { directory, local } = await openMachine();
  await rm(directory.journal, { force: true });
  await mkdir(directory.journal);
  expect(await local('pause')).toMatch(/^warning +the pause is in effect, but .*journal/m);
  expect(JSON.parse(await local('pause', '-o', 'json'))).toHaveProperty('journalProblem');
  expect(await local('resume')).toMatch(/^lifted: [^]*^warning +the resume is in effect/m);
  expect(await local('resume')).toContain('is not paused');
});
