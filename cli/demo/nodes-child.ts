/**
 * The process with one machine's demo nodes. It answers the agent's `http` adapter for each of
 * them. There are no elections: a file names each cluster's leader, and a transfer rewrites it.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

import type { RaftView } from '../../core/raft/raft-view.ts';
import { whenDemoIsGone } from './demo-gone.ts';
import { clusters, DemoLayout, machines, memberOn, type Machine } from './demo-layout.ts';
import { connectHost, term } from './demo-log.ts';
import { DemoNode } from './demo-node.ts';

/** The first message to this process. The second one stops it. */
export interface NodesOrder {
  readonly root: string;
  readonly machine: Machine;
  readonly beganMs: number;
}

/** Its reply once every node writes. */
export interface NodesReady {
  readonly url: string;
}

/** Its last reply: by cluster, the last acknowledged index. */
export type Acknowledged = Readonly<Record<string, string>>;

whenDemoIsGone(() => process.exit());

const [{ root, machine, beganMs }] = (await once(process, 'message')) as [NodesOrder];
const stopped = once(process, 'message');
const member = memberOn(machine);
const members = machines.map(memberOn);
const client = connectHost(new DemoLayout(root).socket(machine));
const nodes = new Map(
  clusters.map((name) => [
    name,
    new DemoNode({ client, replica: { cluster: name, member }, beganMs }),
  ]),
);

/** Other users of the machine can reach the port, but do not know this path. */
const secret = randomUUID();
const server = createServer((request, response) => {
  const [status, text] = answerTo(new URL(request.url ?? '/', 'http://localhost'));
  response.writeHead(status).end(text);
});
await once(server.listen(0, '127.0.0.1'), 'listening');
while ([...nodes.values()].some(({ problem }) => problem !== null)) await delay(100);
const { port } = server.address() as AddressInfo;
process.send?.({ url: `http://127.0.0.1:${port}/${secret}` } satisfies NodesReady);

await stopped;
await Promise.all([...nodes.values()].map((node) => node.stop()));
const last = [...nodes].map(([name, node]) => [name, String(node.acknowledged)] as const);
process.send?.(Object.fromEntries(last) satisfies Acknowledged);

function answerTo({ pathname, searchParams }: URL): [status: number, text: string] {
  const [, given, cluster = '', call] = pathname.split('/');
  const node = given === secret ? nodes.get(cluster) : undefined;
  if (node === undefined) return [404, 'there is no such cluster'];
  if (node.problem !== null) return [503, node.problem];
  if (call === 'status') return [200, JSON.stringify({ raft: viewOf(cluster, node) })];
  const to = searchParams.get('to') ?? '';
  if (call !== 'leader-transfer' || !members.includes(to)) return [400, 'unknown request'];
  writeFileSync(`${leaderFile(cluster)}.${member}`, to);
  renameSync(`${leaderFile(cluster)}.${member}`, leaderFile(cluster));
  return [200, ''];
}

function viewOf(cluster: string, { acknowledged }: DemoNode): RaftView {
  const file = leaderFile(cluster);
  const first = members[clusters.indexOf(cluster) % members.length] ?? member;
  const leader = existsSync(file) ? readFileSync(file, 'utf8') : first;
  const index = String(acknowledged);
  return {
    raftId: member,
    role: leader === member ? 'leader' : 'follower',
    term: String(term),
    leader,
    commitIndex: index,
    appliedIndex: index,
    lastIndex: index,
    members: members.map((raftId) => ({ raftId, voter: true })),
    changePending: false,
  };
}

function leaderFile(cluster: string): string {
  return join(root, `${cluster}.leader`);
}
