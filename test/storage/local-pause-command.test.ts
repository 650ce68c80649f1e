import { execFileSync } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';

import { expect, test } from 'vitest';

import { oneLine } from '../../core/text/one-line.ts';
import { bindingRecordSchema } from '../../schemas/binding-record.ts';
import { readLocalPause } from '../../storage/binding/migration/local-pause.ts';
import { RecordStore } from '../../storage/binding/record/record-store.ts';
import { nodeFileLayer as files } from '../../storage/files/node-file-layer.ts';
import { scratch } from './families/hashicorp/raft-directories.ts';

test('the command that lifts a local pause keeps its directory when it is printed', async () => {
  const golden = await readFile('test/golden/binding-2.json', 'utf8');
  const record = bindingRecordSchema.parse(JSON.parse(golden));
  const stateDir = `${await scratch()}/two  spaces`;
  const store = new RecordStore({
    files,
    stateDir,
    replica: record.replica,
    now: () => new Date(),
  });
  await mkdir(store.directory.root, { recursive: true });
  await writeFile(store.directory.localPause, '{');
  const printed = oneLine((await readLocalPause(store, record))?.command ?? '');
  const words = execFileSync('bash', ['-c', `printf '%s\\n' ${printed}`], { encoding: 'utf8' });
  expect(words.trimEnd().split('\n').at(-1)).toBe(stateDir);
});

test.for([
  ['r-s1', 'r-s2', true],
  ['r-s1', 'other-s1', false],
  ['single', 'later', false],
] as const)('a local pause of %s holds %s: %s [OPS-19]', async ([migrationId, id, isHeld]) => {
  const golden = await readFile('test/golden/binding-2.json', 'utf8');
  const { migration, ...record } = bindingRecordSchema.parse(JSON.parse(golden));
  const { replica } = record;
  const store = new RecordStore({
    files,
    stateDir: await scratch(),
    replica,
    now: () => new Date(),
  });
  await mkdir(store.directory.root, { recursive: true });
  const file = { format: 'quorumshift-local-pause/1', migrationId, by: 'ann', reason: '', atMs: 1 };
  await writeFile(store.directory.localPause, JSON.stringify(file));
  const pause = await readLocalPause(store, {
    ...record,
    migration: migration && { ...migration, id },
  });
  expect(pause?.by).toBe(isHeld ? 'ann' : undefined);
});
