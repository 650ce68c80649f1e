import { expect, test } from 'vitest';

import { boltdbFormat } from '../../../../storage/families/hashicorp/boltdb/store.ts';
import { parseRaftUri } from '../../../../storage/families/hashicorp/raft-uri.ts';
import { storedServers } from '../../../../storage/families/hashicorp/stored-servers.ts';
import { walFormat } from '../../../../storage/families/hashicorp/wal/store.ts';
import { nodeFileLayer as files } from '../../../../storage/files/node-file-layer.ts';
import { formatOf, unpack } from './raft-directories.ts';

test.each([
  ['boltdb-consul-1.7-gap', [21011, 21021, 21031]],
  ['wal-consul-1.16-killed', [21011, 21021, 21031]],
  ['boltdb-nomad-1.11-killed', [21411]],
])('the files of %s name the servers of its group', async (name, ports) => {
  const format = formatOf(name) === 'wal' ? walFormat() : boltdbFormat;
  const log = `${format.name}://${await unpack(name)}`;
  const uri = parseRaftUri({ log, meta: log, snapshot: log });
  const servers = await storedServers({ files, format, uri });
  expect(servers.map(({ address }) => address)).toEqual(ports.map((port) => `127.0.0.1:${port}`));
});
