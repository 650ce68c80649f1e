/** The first check of a pair takes an unfinished write for no damage. It must still find damage. */
import { open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { beforeAll, describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { Operator } from '../support/hosts-of-a-test.ts';
import { buildService, SingleVoter } from './single-voter.ts';

async function overwrite(path: string, bytes: Buffer, position: number): Promise<void> {
  const file = await open(path, 'r+');
  await file.write(bytes, 0, bytes.length, position);
  await file.close();
}

describe.skipIf(missing('go'))('a mirror that is being written', () => {
  beforeAll(buildService, 600_000);

  test('is refused if a batch that was validated is overwritten, and the pause is reported [CUT-11] [DUAL-10]', async () => {
    const service = await SingleVoter.start('boltdb');
    const operator = new Operator(service.place);
    const directory = `${service.place.directory}/b`;
    await operator.mirror(`wal://${directory}`);
    await service.wrote(200);
    await operator.prove();
    const [segment = ''] = (await readdir(`${directory}/wal`)).filter((name) =>
      name.endsWith('.wal'),
    );
    const path = join(directory, 'wal', segment);
    await overwrite(path, Buffer.alloc(64, 0xff), Math.floor((await readFile(path)).length / 2));
    await expect(operator.prove()).rejects.toThrow('the mirror has lost data');
    expect((await service.show()).pauses?.totals).toContainEqual(
      expect.objectContaining({ reason: 'check', count: 1 }),
    );
    await operator.drop();
    await service.expectAllAfterRestart();
  });
});
