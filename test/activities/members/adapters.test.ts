import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer, type RequestListener, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import type { MemberAdapter } from '../../../activities/members/adapters/member-adapter.ts';
import { configuredAdapters } from '../../../activities/members/adapters/registry.ts';
import type { RaftView } from '../../../core/raft/raft-view.ts';
import { agentConfigSchema } from '../../../schemas/agent-config.ts';
import { eventually } from '../../e2e/support/migration-environment.ts';

const view: RaftView = {
  role: 'leader',
  term: '9007199254740993',
  leader: 'n1',
  commitIndex: '18446744073709551615',
  appliedIndex: '18446744073709551614',
  lastIndex: '18446744073709551615',
  members: [
    { raftId: 'n1', voter: true },
    { raftId: '10.0.0.2:8100:0:0', voter: false },
  ],
  changePending: false,
};

const agent = { host: 'h1', roots: ['/data'] };

/** Builds the adapter from this configuration, as the agent does. */
function adapterOf(adapter: unknown, stateDir = '/no/state'): MemberAdapter {
  const config = agentConfigSchema.parse({ ...agent, stateDir, clusters: { kv: { adapter } } });
  const made = configuredAdapters(config)({ cluster: 'kv', member: 'n1' });
  if (made === null) throw new Error('no adapter');
  return made;
}

async function problemOf(adapter: MemberAdapter): Promise<string> {
  const answer = await adapter.view().then(JSON.stringify, (error: unknown) => error);
  if (!(answer instanceof Error)) throw new Error(`it answers ${String(answer)}`);
  return answer.message;
}

/** Invalid member statuses, each with the error that it causes. */
const notViews: [string, unknown, RegExp][] = [
  ['another shape', { state: 'Leader' }, /not a valid member status.*role/],
  [
    'an index that is a number',
    { ...view, commitIndex: 7 },
    /not a valid member status.*commitIndex/,
  ],
  ['an index above 2^64 - 1', { ...view, lastIndex: '18446744073709551616' }, /at most 2\^64/],
  ['a negative term', { ...view, term: '-1' }, /decimal digits/],
  ['an unknown role', { ...view, role: 'king' }, /role/],
  ['a member twice', { ...view, members: [view.members[0], view.members[0]] }, /once/],
  ['nothing about a pending change', { ...view, changePending: undefined }, /changePending/],
];

describe('the exec adapter', () => {
  let directory: string;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'members-'));
  });

  afterEach(async () => {
    vi.unstubAllEnvs();
    await rm(directory, { recursive: true });
  });

  function status(script: string, timeoutSeconds = 4): MemberAdapter {
    const exec = ['/bin/sh', '-c', script];
    return adapterOf({ kind: 'exec', status: { exec, timeoutSeconds, showOutput: true } });
  }

  test('the exec adapter reads a status with exact 64-bit values, and ignores unknown fields', async () => {
    const printed = JSON.stringify({ ...view, uptime: 7 });
    expect(await status(`printf '%s' '${printed}'`).view()).toEqual(view);
  });

  test.each(notViews)('the exec adapter rejects a status with %s', async (_what, answer, said) => {
    const adapter = status(`printf '%s' '${JSON.stringify(answer)}'`);
    expect(await problemOf(adapter)).toMatch(said);
  });

  test.each([
    ['garbage', 'echo hello', /response of 6 characters is not JSON$/],
    ['nothing', 'true', /response of 0 characters is not JSON/],
    ['a failure', 'echo why >&2; exit 3', /^\/bin\/sh: exit code 3: why$/],
    ['its end by a signal', 'kill -9 $$', /ended by SIGKILL/],
  ])('the exec adapter reports a status command that yields %s', async (_what, script, said) => {
    expect(await problemOf(status(script))).toMatch(said);
  });

  test('a failed status command’s output goes to a file on the machine, not into the error [OPS-7]', async () => {
    const exec = ['/bin/sh', '-c', 'echo secret >&2; exit 3'];
    const said = await problemOf(adapterOf({ kind: 'exec', status: { exec } }, directory));
    const file = join(directory, 'output/kv/n1/status.log');
    expect(said).toBe(
      `/bin/sh: exit code 3; to see its output, run "sudo cat ${file}" on machine h1`,
    );
    expect(await readFile(file, 'utf8')).toBe('secret\n');
  });

  test('the exec adapter reports a status command that does not exist', async () => {
    const adapter = adapterOf({ kind: 'exec', status: { exec: [join(directory, 'none')] } });
    expect(await problemOf(adapter)).toMatch(/none cannot be started: .*ENOENT/);
  });

  test('a status command that times out is killed with the processes that it started', async () => {
    const script = `sleep 60 & echo $! > ${directory}/pid; wait`;
    expect(await problemOf(status(script, 0.5))).toMatch(/ran longer than 0.5 s and was killed/);
    const pid = (await readFile(join(directory, 'pid'), 'utf8')).trim();
    await eventually('the child is gone', () => isGone(pid));
  });

  test('a status command that prints without end is killed after 256 KiB', async () => {
    expect(await problemOf(status('yes'))).toMatch(/printed more than 262144 bytes/);
  });

  test('a status command gets the cluster and member names, but not the agent’s variables', async () => {
    vi.stubEnv('AGENTS_SECRET', 'secret');
    const script = `echo "$QUORUMSHIFT_CLUSTER/$QUORUMSHIFT_MEMBER [$AGENTS_SECRET]" >&2; exit 1`;
    expect(await problemOf(status(script))).toContain('kv/n1 []');
  });

  test('the leadership transfer command gets the new leader verbatim in QUORUMSHIFT_TO', async () => {
    const exec = ['/bin/sh', '-c', `printf '%s' "$QUORUMSHIFT_TO" > ${directory}/to`];
    const never = { exec: ['false'] };
    const adapter = adapterOf({ kind: 'exec', status: never, transferLeadership: { exec } });
    await adapter.transferLeadership?.('10.0.0.2:8100; rm -rf /');
    expect(await readFile(join(directory, 'to'), 'utf8')).toBe('10.0.0.2:8100; rm -rf /');
    expect(adapterOf({ kind: 'exec', status: never }).transferLeadership).toBeNull();
  });
});

async function isGone(pid: string): Promise<boolean> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => null);
  return text === null || text[text.lastIndexOf(')') + 2] === 'Z';
}

describe('the HTTP adapter', () => {
  let server: Server | null = null;

  afterEach(() => {
    server?.closeAllConnections();
    server?.close();
    server = null;
  });

  async function asking(answer: RequestListener, timeoutSeconds = 4): Promise<MemberAdapter> {
    server = createServer(answer).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    if (address === null || typeof address === 'string') throw new Error('no port');
    const url = `http://127.0.0.1:${address.port}/raft/`;
    return adapterOf({ kind: 'http', url, timeoutSeconds });
  }

  function statusOf(body: unknown): RequestListener {
    return ({ url }, response) => {
      if (url === '/raft/status') response.end(JSON.stringify(body));
      else response.writeHead(404).end(`${url} is not here`);
    };
  }

  test('the HTTP adapter reads the status from the field "raft", with exact 64-bit values', async () => {
    const adapter = await asking(statusOf({ id: 'n1', term: 1e300, raft: view }));
    expect(await adapter.view()).toEqual(view);
  });

  test.each(notViews)('the HTTP adapter rejects a status with %s', async (_what, raft, said) => {
    expect(await problemOf(await asking(statusOf({ raft })))).toMatch(said);
  });

  test('when a member responds with 503, the HTTP adapter reports the status and body', async () => {
    const adapter = await asking((_request, response) => response.writeHead(503).end('no leader'));
    expect(await problemOf(adapter)).toBe('it responded with status 503: no leader');
    await expect(adapter.transferLeadership?.('n2')).rejects.toThrow(
      'it responded with status 503: no leader',
    );
  });

  test('the HTTP adapter follows no redirect, because another member would answer', async () => {
    const adapter = await asking(({ url }, response) => {
      if (url === '/elsewhere') response.end(JSON.stringify({ raft: view }));
      else response.writeHead(307, { location: '/elsewhere' }).end();
    });
    expect(await problemOf(adapter)).toMatch(/^it responded with status 307/);
    await expect(adapter.transferLeadership?.('n2')).rejects.toThrow(
      'it responded with status 307',
    );
  });

  test.each<[string, RequestListener]>([
    ['never answers', () => {}],
    ['begins an answer and hangs', (_request, response) => void response.write('{"raft":')],
  ])('the HTTP adapter times out on a member that %s', async (_what, answer) => {
    expect(await problemOf(await asking(answer, 0.3))).toBe('it did not answer within 0.3 s');
  });

  test('the HTTP adapter aborts a response that exceeds 256 KiB', async () => {
    const adapter = await asking((_request, response) => {
      const more = () => {
        while (response.write(Buffer.alloc(64 * 1024, 32)));
      };
      response.on('drain', more).on('error', () => {});
      more();
    });
    expect(await problemOf(adapter)).toMatch(/larger than 262144 bytes/);
  });

  test('when nothing listens on the port, the HTTP adapter reports ECONNREFUSED', async () => {
    const adapter = await asking(statusOf({}));
    server?.close();
    if (server !== null) await once(server, 'close');
    expect(await problemOf(adapter)).toMatch(/ECONNREFUSED/);
  });

  test('the HTTP adapter sends the new leader of a transfer URL-encoded in the query', async () => {
    let asked = '';
    const adapter = await asking(({ method, url }, response) => {
      asked = `${method} ${url}`;
      response.end('{}');
    });
    await adapter.transferLeadership?.('a/b&c');
    expect(asked).toBe('POST /raft/leader-transfer?to=a%2Fb%26c');
  });
});

describe("the agent's configuration", () => {
  test('an agent configuration without adapters is valid, and its replicas get no adapter', () => {
    const hooks = { stop: { exec: ['systemctl', 'stop', 'kv'] } };
    const config = agentConfigSchema.parse({ ...agent, hooks, replicas: { 'kv/n1': { hooks } } });
    expect(configuredAdapters(config)({ cluster: 'kv', member: 'n1' })).toBeNull();
  });

  test('a replica’s own adapter takes precedence over its cluster’s adapter', async () => {
    const exec = (term: number) => {
      const printed = JSON.stringify({ ...view, term: String(term) });
      return { kind: 'exec', status: { exec: ['/bin/echo', printed] } };
    };
    const adapters = configuredAdapters(
      agentConfigSchema.parse({
        ...agent,
        clusters: { kv: { adapter: exec(1) } },
        replicas: { 'kv/n2': { adapter: exec(2) }, 'kv/n3': { process: 'p1' } },
      }),
    );
    const term = async (member: string) =>
      (await adapters({ cluster: 'kv', member })?.view())?.term;
    expect(await Promise.all(['n1', 'n2', 'n3'].map(term))).toEqual(['1', '2', '1']);
    expect(adapters({ cluster: 'other', member: 'n1' })).toBeNull();
  });

  test.each([
    ['a kind that nobody knows', { clusters: { kv: { adapter: { kind: 'telnet' } } } }, 'kind'],
    ['no URL', { clusters: { kv: { adapter: { kind: 'http', url: 'n1:80' } } } }, 'url'],
    ['a file', { clusters: { kv: { adapter: { kind: 'http', url: 'file:///a' } } } }, 'url'],
    [
      'more time than a caller has',
      {
        clusters: { kv: { adapter: { kind: 'exec', status: { exec: ['a'], timeoutSeconds: 5 } } } },
      },
      'timeoutSeconds',
    ],
    ['a replica without a member', { replicas: { kv: {} } }, 'replicas'],
  ])('a configuration with %s is refused, and the error names the key', (_what, given, where) => {
    const { error } = agentConfigSchema.safeParse({ ...agent, ...given });
    expect(error?.issues.map(({ path }) => path.join('.')).join()).toContain(where);
  });
});
