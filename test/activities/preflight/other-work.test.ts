/** What else a stop ends: the other processes of a unit, and the other work of the server's own. */
import { expect, test } from 'vitest';

import { consulWork, nomadWork } from '../../../activities/members/adapters/machine-work.ts';
import { ServerApi } from '../../../activities/members/adapters/server-api.ts';
import { Obstacle, type Warning } from '../../../activities/preflight/findings.ts';
import { Unit } from '../../../activities/server/systemd.ts';
import { stopManner } from '../../../activities/server/unit-checks.ts';
import { requireOwnUnit, type UnitProcess } from '../../../activities/server/unit-processes.ts';
import { serverAccessSchema } from '../../../schemas/agent-config.ts';
import { nomad, standIn, type Answers } from '../members/stand-in-server.ts';

async function verdictOf(check: () => string | Warning | Promise<string | Warning>) {
  try {
    const found = await check();
    return typeof found === 'string' ? 'passed' : `${found.status ?? 'warned'}: ${found.warning}`;
  } catch (error) {
    if (!(error instanceof Obstacle)) throw error;
    return `refused: ${error.message}; ${error.remedy}`;
  }
}

/**
 * Reads lines such as `2 1 consul agent @do_wait <a >b`: the pid, the parent, the command, where it
 * sleeps, and its pipes. The main process is 1.
 */
function processOf(line: string): UnitProcess {
  const [pid, parent, ...words] = line.split(' ');
  const marked = (mark: string) => words.flatMap((one) => (one[0] === mark ? one.slice(1) : []));
  const argv = words.filter((word) => /^\w/.test(word));
  const streams = ['<', '>'].map((mark) => marked(mark).map((name) => `pipe:${name}`)[0] ?? '');
  const name = argv[0] ?? '';
  return { pid: Number(pid), parent: Number(parent), name, argv, sleepsIn: marked('@'), streams };
}

test.for([
  ['mixed', '1 0 consul agent, 2 1 sh check.sh, 3 2 curl', /^passed/],
  ['mixed', '1 0 bash run.sh, 2 1 consul agent >a, 3 1 gawk <a >b, 4 1 shipper <b', /^passed/],
  ['mixed', '1 0 tini, 2 1 sudo, 3 2 consul agent, 4 0 logger', /^passed/],
  ['mixed', '1 0 python3 run.py @do_wait, 2 1 consul agent', /^passed/],
  ['mixed', '1 0 python3 run.py @pipe_wait, 2 1 consul agent', /^passed/],
  ['mixed', '1 0 python3 run.py, 2 1 consul agent', /^unchecked: .*python3 in u only waits/],
  ['process', '1 0 python3 supervisord @do_wait, 2 1 consul agent', /^refused: .*--inventory/],
  ['process', '1 0 sh, 2 1 runsvdir, 3 2 runsv, 4 3 consul agent', /^refused/],
  ['process', '1 0 keeper @do_epoll_wait, 2 1 consul agent', /^refused: u is the unit of keeper/],
  ['process', '1 0 keeper @do_wait, 2 1 consul agent, 3 1 web', /^refused/],
  ['process', '1 0 web @do_wait, 2 0 consul agent', /^refused/],
  ['control-group', '1 0 sh, 2 1 consul agent, 3 1 web secret', /^refused: .* ends web \(3\), bec/],
  ['process', '1 0 sh, 2 1 consul agent, 3 1 web', /^refused: .* may also end web \(3\), which sh/],
  ['process', '1 0 sh, 2 1 consul agent, 3 1 sleep, 4 2 check', /^passed/],
  ['mixed', '1 0 sh, 2 1 consul agent, 3 1 sleep', /^passed/],
  ['mixed', '1 0 consul agent, 2 0 envoy', /^refused: .* ends envoy \(2\)/],
  ['process', '1 0 consul agent, 2 0 envoy', /^passed/],
  ['process', '1 0 nomad agent, 2 1 nomad executor, 3 2 task', /^passed/],
  [
    'control-group',
    '1 0 nomad agent, 2 1 nomad executor, 3 2 task, 4 0 nomad logmon, 5 1 driver',
    /^refused: .* ends nomad \(2\), task \(3\), bec/,
  ],
] as const)(
  'the check of a unit with KillMode=%s and the processes %s reports %s [SITE-11]',
  async ([mode, lines, expected]) => {
    const processes = lines.split(', ').map((line) => processOf(line));
    const server = processes.find(({ argv }) => argv[1] === 'agent');
    const contents = {
      unit: new Unit(`Id=u\nMainPID=1\nKillMode=${mode}`),
      program: server?.name === 'nomad' ? 'nomad' : 'consul',
      serverPid: server?.pid ?? 0,
      processes,
    } as const;
    expect(await verdictOf(() => requireOwnUnit(contents))).toMatch(expected);
  },
);

async function apiOf(kind: 'consul' | 'nomad', answers: Answers): Promise<ServerApi> {
  return new ServerApi(serverAccessSchema.parse({ kind, url: (await standIn(answers)).url }));
}

const command = (name: string, line: string): string =>
  `${name}={ path=/bin/sh ; argv[]=${line} ; ignore_errors=no }`;
const draining = { Client: { Enabled: true, Drain: { Deadline: '1h' } }, LeaveOnInt: true };
const client = { Client: { Enabled: true, Drain: null }, LeaveOnInt: true };

test.for([
  [{ ...draining, Client: { Enabled: false, Drain: {} } }, 'KillSignal=2', /^passed/],
  [draining, 'KillSignal=2', /^refused: .*drain_on_shutdown.*=SIGTERM.*eligibility -enable/],
  [{ ...draining, LeaveOnTerm: true }, 'KillSignal=15', /^refused: .*=SIGQUIT/],
  [draining, 'KillSignal=15', /^warned: .*about 20 s.*lost/],
  [{ ...client, Server: { HeartbeatGrace: 60e9 } }, 'KillSignal=2', /^warned: .*about 70 s/],
  [client, command('ExecStop', 'nomad node drain -self -enable'), /^refused: .*the ExecStop/],
  [
    draining,
    `KillSignal=2\n${command('ExecStartPost', 'nomad node eligibility -enable -self')}`,
    /^warned: .*drains it/,
  ],
] as const)(
  'the check of a Nomad server with %j and %j reports %s [SITE-12]',
  async ([config, shown, expected]) => {
    const api = await apiOf('nomad', nomad('1.11.3', config));
    const manner = await stopManner({ unit: new Unit(`Id=u\n${shown}`), stopHook: '' });
    expect(await verdictOf(() => nomadWork(api, manner))).toMatch(expected);
  },
);

test('the only Nomad server keeps the allocations of its own client [SITE-12]', async () => {
  const alone = { 'operator/raft/configuration': { Servers: [{}] } };
  const api = await apiOf('nomad', { ...nomad('1.11.3', client), ...alone });
  expect(await verdictOf(() => nomadWork(api))).toBe('passed');
});

test.for([
  ['0', 8600, /^passed/],
  ['2', 8600, /^warned: .*the 2 services/],
  ['0', 53, /^refused: .*port 53/],
] as const)(
  'the check of a Consul server with %s services and DNS on port %i reports %s [SITE-12]',
  async ([services, port, text]) => {
    const self = { Stats: { agent: { services } }, DebugConfig: { DNSPort: port } };
    const api = await apiOf('consul', { 'agent/self': self });
    expect(await verdictOf(() => consulWork(api))).toMatch(text);
  },
);
