// A client that shows whether the cluster loses a write.
//
//   node client.mjs write <file> <url>     writes keys until it is stopped, and records in <file>
//                                          whether each write was acknowledged
//   node client.mjs check <file> <url>...  exits with 0 once every node has every acknowledged key
import { appendFileSync, readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';

const betweenRequestsMs = 200;
const requestMs = 15_000;
/** A node that has just started needs an election and a replay of its log. */
const catchUpMs = 60_000;

const [command, file, ...urls] = process.argv.slice(2);
if (command === 'write' && urls.length === 1) await write(urls[0]);
else if (command === 'check' && urls.length > 0) await check();
else {
  console.error('Usage: client.mjs write <file> <url> | check <file> <url>...');
  process.exitCode = 2;
}

async function write(url) {
  let isStopped = false;
  process.once('SIGTERM', () => (isStopped = true));
  for (let i = 1; ; i += 1) {
    if (isStopped) return;
    const key = `${process.pid}-${i}`;
    const answer = await request(`${url}/kv/${key}`, { method: 'PUT', body: `value of ${key}` });
    appendFileSync(file, `${answer === null ? 'failed' : 'acknowledged'} ${key}\n`);
    await wait(betweenRequestsMs);
  }
}

async function check() {
  const lines = readFileSync(file, 'utf8').split('\n');
  const keysThat = (result) =>
    lines.filter((line) => line.startsWith(result)).map((line) => line.split(' ')[1]);
  const acknowledged = keysThat('acknowledged');
  const counts = { acknowledged: acknowledged.length, failed: keysThat('failed').length };
  for (const url of urls) {
    const lost = await countLost(url, acknowledged);
    console.log(JSON.stringify({ node: url, ...counts, lost }));
    if (lost !== 0 || acknowledged.length === 0) process.exitCode = 1;
  }
}

/** Null if the node does not answer. */
async function countLost(url, keys) {
  const deadline = Date.now() + catchUpMs;
  for (;;) {
    const values = await request(`${url}/local`);
    const lost = values && keys.filter((key) => values[key] !== `value of ${key}`).length;
    if (lost === 0 || Date.now() > deadline) return lost;
    await wait(betweenRequestsMs);
  }
}

/** The JSON of a successful response; otherwise null. */
async function request(url, options = {}) {
  try {
    const response = await fetch(url, { ...options, signal: AbortSignal.timeout(requestMs) });
    const body = await response.text();
    return response.ok ? JSON.parse(body) : null;
  } catch {
    return null;
  }
}
