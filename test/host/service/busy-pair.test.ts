/** An operator migrates a real service by hand, while its files change. */
import { chmod, open, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { beforeAll, describe, expect, test } from 'vitest';

import { missing } from '../../setup/toolchain.ts';
import { Operator } from '../support/hosts-of-a-test.ts';
import { LiveSteps } from './live-steps.ts';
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

  test('gets a private file as private, and the service keeps its access to the source’s directory [CUT-7] [CUT-23]', async () => {
    const service = await SingleVoter.start('boltdb');
    const operator = new Operator(service.place);
    const [source, target] = [service.dataDirectory, `${service.place.directory}/b`];
    await operator.mirror(`wal://${target}`);
    await Promise.all([chmod(source, 0o775), chmod(target, 0o755)]);
    await writeFile(`${source}/key`, 'secret', { mode: 0o600 });
    await operator.prove();
    await operator.cutOver();
    // The target would not open again with this file.
    await writeFile(`${target}/wal/backup.wal`, 'x');
    await expect(operator.finalize()).rejects.toThrow('backup.wal');
    await service.wrote();
    await rm(`${target}/wal/backup.wal`);
    await operator.finalize();
    const stats = await Promise.all(
      [source, `${source}/key`, `${target}/key`].map((path) => stat(path)),
    );
    expect(stats.map(({ mode }) => mode & 0o777)).toEqual([0o775, 0o600, 0o600]);
  });

  test('cannot be made in place, and the advice leads to a plan that passes [CUT-15]', async () => {
    const { place, dataDirectory } = await SingleVoter.start('boltdb');
    const source = `boltdb://${dataDirectory}`;
    expect(
      await new LiveSteps(place, { source, target: source, compact: true }).plan(),
    ).toMatchObject([
      {
        code: 'migration.not-in-place',
        remedy: expect.stringContaining('another directory, and omit --compact'),
      },
    ]);
    // The storage host has created this log, so no entry shows a program's format.
    expect(await new LiveSteps(place, { source, target: `${source}-new` }).plan()).toMatchObject([
      { check: 'time format', ok: true, status: 'warning' },
    ]);
  });
});
