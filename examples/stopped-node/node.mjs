// A key-value service that opens its Raft storage itself, so a migration has to stop it. It is the
// only voter of its group: it elects itself, and an entry is committed as soon as it is durable.
//
//   node node.mjs [--init] <directory>
//
// <directory>/node.conf names the port and the storage. --init creates empty storage and exits.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { parseArgs, parseEnv } from 'node:util';

import { batchOf, defaultFamilies, entryAt, EntryType, nodeFileLayer } from 'quorumshift/storage';

const { values: options, positionals } = parseArgs({
  options: { init: { type: 'boolean', default: false } },
  allowPositionals: true,
});
const config = parseEnv(readFileSync(join(positionals[0] ?? '.', 'node.conf'), 'utf8'));
const uris = { log: config.LOG_URI, meta: config.META_URI, snapshot: config.SNAPSHOT_URI };
const values = new Map();
/** The last append. Each one waits for the one before, whose index it needs. */
let appended = Promise.resolve();

const mode = options.init ? 'create' : 'read-write';
const storage = await defaultFamilies()
  .open(uris, mode, { files: nodeFileLayer })
  .catch((error) => {
    console.error(error.message);
    process.exit(1);
  });
if (options.init) await storage.close();
else await serve();

async function serve() {
  await replayLog();
  const term = storage.state().meta.term + 1n;
  const address = `127.0.0.1:${config.PORT}`;
  await storage.apply({ meta: { term, votedFor: Buffer.from(`${address}:0`) } });
  // Like every braft leader, it first logs its group: a ConfigurationPBMeta with one peer.
  const peer = Buffer.from(`${address}:0`);
  await append(EntryType.CONFIGURATION, Buffer.from([0x0a, peer.length, ...peer]));
  const server = createServer((request, response) => {
    answer(request).then(
      ([status, body]) => response.writeHead(status).end(`${JSON.stringify(body)}\n`),
      (error) => response.writeHead(500).end(`${error.message}\n`),
    );
  }).listen(Number(config.PORT), '127.0.0.1');
  process.once('SIGTERM', () => server.close(() => void storage.close()));
}

async function replayLog() {
  const { firstIndex, lastIndex } = storage.state();
  if (lastIndex < firstIndex) return;
  for await (const batch of storage.read(firstIndex, lastIndex)) {
    for (let i = 0; i < batch.count; i += 1) {
      const { type, payload } = entryAt(batch, i);
      if (type === EntryType.DATA) values.set(...JSON.parse(Buffer.from(payload).toString()));
    }
  }
}

async function answer(request) {
  const route = `${request.method} ${request.url}`;
  if (route === 'GET /kv') return [200, Object.fromEntries(values)];
  if (route === 'GET /status') return [200, { storage: storage.family, keys: values.size }];
  const [, key] = /^PUT \/kv\/(.+)$/.exec(route) ?? [];
  if (key === undefined) return [404, { error: 'use GET /kv, PUT /kv/<key> or GET /status' }];
  const value = await text(request);
  appended = appended.then(() => append(EntryType.DATA, Buffer.from(JSON.stringify([key, value]))));
  await appended;
  values.set(key, value);
  return [200, { done: true }];
}

async function append(type, payload) {
  const { lastIndex, meta } = storage.state();
  const entry = { index: lastIndex + 1n, term: meta.term, type, payload };
  await storage.apply({ entries: { after: lastIndex, batches: [batchOf([entry])] } });
}
