/**
 * Stands in for the API of Consul, Nomad or Vault, for versions and answers that the packaged
 * programs do not have. test/e2e/hashicorp has the real ones.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';

import { onTestFinished } from 'vitest';

/** By path below `/v1/`: a JSON object, or a status with a text. Any other path is not found. */
export type Answers = Readonly<Record<string, object | readonly [status: number, text: string]>>;

/** Call it in a test. `requests` gets the method, URL and token of each. */
export async function standIn(
  answers: Answers,
  socket?: string,
): Promise<{ url: string; requests: string[] }> {
  const requests: string[] = [];
  const server = createServer(({ method, url = '', headers }, response) => {
    const tokens = Object.entries(headers).filter(([name]) => name.endsWith('-token'));
    requests.push([method, url, ...tokens.flat()].join(' '));
    const answer = answers[url.replace('/v1/', '').replace(/\?.*/, '')] ?? [404, ''];
    if (Array.isArray(answer)) response.writeHead(Number(answer[0])).end(answer[1]);
    else response.end(JSON.stringify(answer));
  }).listen(socket === undefined ? { port: 0, host: '127.0.0.1' } : { path: socket });
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  if (socket !== undefined) return { url: `unix://${socket}`, requests };
  const { port } = server.address() as { port: number };
  return { url: `http://127.0.0.1:${port}`, requests };
}

const numbers = [1, 2, 3];
const raft = {
  state: 'Follower',
  term: '4',
  commit_index: '9',
  applied_index: '8',
  last_log_index: '10',
};

const configuration = (suffix: string) => ({
  Servers: numbers.map((n) => ({
    ID: `id-${n}`,
    Node: `s${n}${suffix}`,
    Address: `127.0.1.${n}:8300`,
    Leader: n === 1,
    Voter: true,
  })),
});

/** The follower s2, of three servers on three machines. */
export const consul = (version: string, config = {}): Answers => ({
  'agent/self': {
    Stats: { raft },
    Config: { NodeID: 'id-2', Version: version },
    DebugConfig: { DataDir: '/srv/consul', LeaveOnTerm: false, ...config },
  },
  'operator/raft/configuration': configuration(''),
  'internal/acl/authorize': [200, '[{"Allow":true}]'],
  'status/leader': [200, '"127.0.1.1:8300"'],
});

export const nomad = (version: string, config = {}): Answers => ({
  'agent/self': {
    stats: { raft },
    member: { Tags: { id: 'id-2', build: version, region: 'eu' } },
    config: { DataDir: '/srv/nomad', Server: { DataDir: '' }, LeaveOnTerm: false, ...config },
  },
  'operator/raft/configuration': configuration('.eu'),
});

/** A standby, or the active server s1, whose autopilot has lost s3. */
export const vault = (isActive = false): Answers => ({
  'sys/health': { initialized: true, sealed: false, version: '1.18.2' },
  'sys/leader': {
    is_self: isActive,
    leader_cluster_address: 'https://127.0.1.1:8201',
    raft_committed_index: 9,
    raft_applied_index: 8,
  },
  'sys/storage/raft/configuration': {
    data: {
      config: {
        servers: numbers.map((n) => ({
          node_id: `s${n}`,
          address: `127.0.1.${n}:8201`,
          voter: true,
        })),
      },
    },
  },
  'sys/storage/raft/autopilot/state': {
    data: { servers: Object.fromEntries(numbers.map((n) => [`s${n}`, { healthy: n < 3 }])) },
  },
  'sys/ha-status': {
    nodes: numbers.map((n) => ({
      api_address: 'https://balancer.invalid',
      cluster_address: `https://127.0.1.${n}:8201`,
    })),
  },
  'sys/storage/raft/autopilot/configuration': {
    data: { cleanup_dead_servers: false, dead_server_last_contact_threshold: '24h0m0s' },
  },
  'sys/capabilities-self': { capabilities: ['sudo', 'update'] },
  'sys/step-down': [204, ''],
});
