import { mkdtemp, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { changeFiles, textAt, type Undo } from '../../install/change-files.ts';

test.runIf(process.geteuid?.() === 0)(
  'an undo passes through the states of its change, and a later edit stops both [ENROLL-5]',
  async () => {
    const directory = await mkdtemp(join(tmpdir(), 'quorumshift-enroll-'));
    const [receipt, token] = [join(directory, 'receipt'), join(directory, 'token')];
    const texts = () => Promise.all([receipt, token].map(textAt));
    const files = [
      { path: receipt, before: null, text: 'early', mode: 0o600 },
      { path: token, before: 'old', text: 'new', mode: 0o600 },
      { path: receipt, before: null, text: 'whole', mode: 0o600 },
    ];
    await writeFile(token, 'edited', { mode: 0o644 });
    await expect(changeFiles(files)).rejects.toThrow('token has changed since the plan');
    expect(await texts()).toEqual([null, 'edited']);

    await writeFile(token, 'old');
    const undos: Undo[] = [];
    await changeFiles(files, undos);
    expect((await stat(token)).mode & 0o777).toBe(0o600);
    const states = [];
    for (const undo of undos.toReversed()) states.push(await undo().then(texts));
    expect(states).toEqual([
      ['early', 'new'],
      ['early', 'old'],
      [null, 'old'],
    ]);
  },
);
