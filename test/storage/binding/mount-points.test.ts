import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, test } from 'vitest';

import { requireNoMountPoints } from '../../../storage/binding/fences/fence-obstacles.ts';
import { mountPointsOf } from '../../../storage/os/mount-points.ts';

test('a mount point cannot be fenced; a directory, or a place where nothing is, can', async () => {
  const places = [import.meta.dirname, join(tmpdir(), 'quorumshift-not-there/yet')];
  await requireNoMountPoints(places);
  await expect(requireNoMountPoints([...places, '/proc'])).rejects.toMatchObject({
    code: 'io.exchange-unsupported',
    message: expect.stringContaining('/proc'),
  });
});

test('a mount point’s name is read with its blanks and backslashes', () => {
  const line = String.raw`67 47 254:0 /tmp/a /data/raft\040one\134 rw - ext4 /dev/vda rw`;
  expect([...mountPointsOf(line)]).toEqual(['/data/raft one\\']);
});
