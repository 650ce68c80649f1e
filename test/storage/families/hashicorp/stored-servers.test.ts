import { expect, test } from 'vitest';

import { defaultFamilies } from '../../../../storage/families/registry.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { formatOf, unpack } from './raft-directories.ts';

test.each([
  ['boltdb-consul-1.7-gap', [21011, 21021, 21031]],
  ['wal-consul-1.16-killed', [21011, 21021, 21031]],
  ['boltdb-nomad-1.11-killed', [21411]],
])('the files of %s name the servers of its group', async (name, ports) => {
  const uris = defaultFamilies().expand(`${formatOf(name)}://${await unpack(name)}`);
  const servers = await defaultFamilies().familyOf(uris).storedServers?.(uris, { files });
  expect(servers?.map(({ address }) => address)).toEqual(ports.map((port) => `127.0.0.1:${port}`));
});
