/** Whether a unit's stop ends its server, and whether systemd would confirm its start. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

import { expect, onTestFinished, test } from 'vitest';

import { gatherFindings, type Warning } from '../../../activities/preflight/findings.ts';
import { affected } from '../../../activities/preflight/site-checks.ts';
import { strayOf } from '../../../activities/server/machine-supervision.ts';
import { requireStartNotice } from '../../../activities/server/start-notice.ts';
import { requireCleanStop, signalsReceived } from '../../../activities/server/stop-signal.ts';
import { Unit } from '../../../activities/server/systemd.ts';
import { stopManner } from '../../../activities/server/unit-checks.ts';
import { unitProcess, type UnitProcess } from '../../../activities/server/unit-processes.ts';
import type { ProgramName, Version } from '../../../core/raft/programs.ts';
import { processStat } from '../../../storage/os/process-info.ts';
import { eventually } from '../../e2e/support/eventually.ts';

async function verdictOf(measure: () => string | Warning | Promise<string | Warning>) {
  const { findings, check } = gatherFindings();
  await check('', '', async () => measure());
  return findings.map(({ status, measured, remedy }) => `${status}: ${measured}; ${remedy}`).join();
}

const unitWith = (settings: string): Unit => new Unit(`Id=u\n${settings.replaceAll(', ', '\n')}`);

const command = (name: string, line: string): string =>
  `${name}={ path=${line.split(' ')[0]} ; argv[]=${line} ; ignore_errors=no }`;

/** Each name is the parent of the next, and the first has the pid 1. */
function chainOf(names: string): UnitProcess[] {
  return names.split(' ').map((name, parent) => ({
    pid: parent + 1,
    parent,
    name,
    argv: [name],
    sleepsIn: name === 'hidden' ? [] : ['do_wait'],
    streams: [],
    // As with `su -c` and `runuser -u`.
    caught: { su: [2, 3, 15], runuser: [15] }[name] ?? [],
  }));
}

test.for([
  ['KillMode=process, KillSignal=2', 'vault', /^passed: it gets SIGINT/],
  ['KillMode=mixed', 'vault', /^passed/],
  ['KillMode=control-group', 'sh vault', /^passed/],
  ['KillMode=process', 'sudo tini vault', /^passed/],
  ['KillMode=mixed', 'dumb-init sh vault', /^passed/],
  ['KillMode=process', 'sh vault', /^failed: .*leave the server running.*sh \(1\).*=control-group/],
  ['KillMode=process', 'sudo flock vault', /^failed: .*flock \(2\) does not pass SIGTERM/],
  [
    'KillMode=process, KillSignal=2',
    'runuser vault',
    /^failed: .*runuser \(1\) does not pass SIGINT/,
  ],
  ['KillMode=process', 'runuser vault', /^warning: .*SIGTERM, and SIGKILL 2 s later/],
  ['KillMode=process, KillSignal=2', 'su vault', /^warning: .*su \(1\) sends the server SIGTERM/],
  ['KillMode=process, KillSignal=2', 'su sh vault', /^failed: .*sh \(2\) does not pass SIGTERM/],
  ['KillMode=control-group, KillSignal=2', 'runuser vault', /^passed: it gets SIGINT/],
  ['KillMode=control-group, KillSignal=2', 'su vault', /^warning: .*SIGKILL 2 s later/],
  ['KillMode=process, KillSignal=2', 'bao vault', /^passed: it gets SIGTERM/],
  ['KillMode=process', 'python3 vault', /^failed/],
  ['KillMode=process', 'hidden vault', /^unchecked: .*depends on hidden/],
  ['KillMode=mixed', 'sh vault', /^failed: .*only SIGKILL/],
  ['KillMode=mixed, SendSIGKILL=no', 'sh vault', /^failed: .*leave the server running/],
  ['KillMode=none', 'vault', /^failed: .*KillMode=none/],
  ['MainPID=0, Type=forking, KillMode=process', 'vault', /^failed: .*not know with Type=forking/],
  ['MainPID=0, Type=oneshot, KillMode=control-group', 'vault', /^passed/],
  ['KillMode=control-group, KillSignal=9', 'vault', /^failed: .*only SIGKILL.*KillSignal=SIGTERM/],
  ['KillMode=process, KillSignal=1', 'vault', /^failed: .*KillSignal=SIGHUP/],
  [`KillMode=none, ${command('ExecStop', '/bin/kill -INT $MAINPID')}`, 'vault', /^passed/],
  [`KillMode=process, ${command('ExecStop', '/bin/kill $MAINPID')}`, 'sh vault', /^failed/],
  [`KillMode=process, ${command('ExecStop', 'vault operator step-down')}`, 'sh vault', /^failed/],
  [`KillMode=process, ${command('ExecStop', '/opt/halt')}`, 'sh vault', /^unchecked: .*ExecStop/],
] as const)(
  'the check of stopping a unit with %j and the processes %s reports %s [SITE-13]',
  async ([settings, names, expected]) => {
    const processes = chainOf(names);
    const unit = unitWith(`${settings}, MainPID=1`);
    const contents = { unit, program: 'vault', serverPid: processes.length, processes } as const;
    expect(await verdictOf(() => requireCleanStop(contents))).toMatch(expected);
  },
);

test.for([
  ['process', 'sudo consul', { interrupts: true, terminates: false }],
  ['process', 'su consul', { interrupts: false, terminates: true }],
  ['process', 'bao consul', { interrupts: false, terminates: true }],
  ['process', 'sh consul', { interrupts: true, terminates: false }],
  ['control-group', 'su consul', { interrupts: true, terminates: true }],
] as const)(
  'with KillMode=%s and the processes %s, SIGINT reaches the server as %j [SITE-5]',
  async ([mode, names, manner]) => {
    const unit = unitWith(`KillMode=${mode}, KillSignal=2, MainPID=1`);
    const received = signalsReceived({
      unit,
      program: 'consul',
      serverPid: 2,
      processes: chainOf(names),
    });
    expect(await stopManner({ unit, stopHook: '' }, received)).toMatchObject(manner);
  },
);

/** Starts a shell whose child stands in for the server. */
async function wrapped(shell: string, script: string) {
  const child = spawn(shell, [
    '-c',
    script.replace('SERVER', () => `sh -c 'echo $$; exec sleep 600'`),
  ]);
  const serverPid = Number(String((await once(child.stdout, 'data'))[0]));
  onTestFinished(() => {
    process.kill(serverPid, 'SIGKILL');
    child.kill('SIGKILL');
  });
  const pid = child.pid ?? 0;
  await eventually('its wait', async () => (await processStat(pid))?.state === 'S');
  const processes = [await unitProcess(pid, child.spawnargs), await unitProcess(serverPid, [''])];
  return { pid, serverPid, processes };
}

test.for([
  ['sh', 15, 'SERVER; :', /^failed/],
  ['sh', 2, 'SERVER | cat', /^failed/],
  ['bash', 15, 'SERVER; :', /^failed/],
  ['bash', 2, 'SERVER; :', /^failed/],
  ['sh', 15, 'trap "kill $!" HUP; SERVER & wait', /^failed/],
  ['sh', 15, 'trap "kill $!" TERM; SERVER & wait', /^unchecked/],
  ['bash', 2, 'trap "kill $!" INT; SERVER & wait', /^unchecked/],
  ['bash', 15, 'trap "kill $!" EXIT; SERVER & wait', /^unchecked/],
  ['sh', 2, '. /dev/null; SERVER; :', /^unchecked/],
] as const)(
  'the check of a real %s that gets signal %i in the script %j reports %s [SITE-13]',
  async ([shell, signal, script, text]) => {
    const { pid, ...seen } = await wrapped(shell, script);
    const unit = unitWith(`KillMode=process, KillSignal=${signal}, MainPID=${pid}`);
    expect(await verdictOf(() => requireCleanStop({ unit, program: 'vault', ...seen }))).toMatch(
      text,
    );
  },
);

test.for<readonly [ProgramName, string, string, RegExp, Version?]>([
  ['consul', 'Type=simple', '', /^passed/],
  ['consul', 'Type=notify', 'retry_join = ["a"]', /^passed/],
  ['consul', 'Type=notify', '{"start_join": [\n"a"]}', /^passed/],
  ['consul', `Type=notify, ${command('ExecStart', 'consul agent -retry-join=a')}`, '', /^passed/],
  ['consul', 'Type=notify, Environment="FLAGS=-join a"', '', /^passed/],
  ['consul', 'Type=notify', 'rejoin_after_leave = true', /^failed: .*retry_join.*Type=exec/],
  ['consul', 'Type=notify', '# retry_join = ["a"]\nretry_join = []', /^failed/],
  ['consul', 'Type=notify-reload', 'retry_join_wan = ["a"]', /^failed/],
  ['consul', `Type=notify, ${command('ExecStart', 'sh -c systemd-notify')}`, '', /^unchecked/],
  ['nomad', 'Type=notify', '', /^failed: .*from 1.8 on/, [1, 7, 7]],
  ['vault', 'Type=notify', '', /^passed/, [1, 8, 0]],
])(
  'the start of %s with %j and %j: %s [SITE-14]',
  async ([program, unit, text, result, version]) => {
    const server = {
      program,
      unit: unitWith(unit),
      running: { pid: 1, argv: [program, 'agent'], cwd: '/', startedMs: 0 },
      config: { paths: ['a'], files: [{ path: 'a', text }] },
      executable: null,
      askVersion: async () => version ?? ([2, 0] as const),
    };
    expect(await verdictOf(() => requireStartNotice(server))).toMatch(result);
  },
);

test.for([
  ['active', 'before', false],
  ['active', 'after', true],
  ['activating', 'after', true],
  ['failed', 'before', true],
] as const)(
  'if a unit is %s and started %s its server, the server counts as a stray process: %s [SITE-14]',
  async ([state, when, isStray]) => {
    const nowUs = process.hrtime.bigint() / 1000n;
    const { serverPid: pid } = await wrapped('sh', 'SERVER; :');
    const sinceUs = when === 'before' ? nowUs : process.hrtime.bigint() / 1000n + 1_000_000n;
    const unit = unitWith(`ActiveState=${state}, InactiveExitTimestampMonotonic=${sinceUs}`);
    const processes = [{ pid, startTicks: (await processStat(pid))?.startTicks ?? '' }];
    expect(strayOf({ unit, ownUnit: unit, processes })?.pid).toBe(isStray ? pid : undefined);
  },
);

test('a dependent unit is ignored only if it is idle and starts again by itself [SITE-2]', () => {
  const all = [true, false].flatMap((isIdle) =>
    [true, false].map((returns) => ({ name: 'u', obstacle: null, isIdle, returns })),
  );
  expect(affected(all)).toEqual(all.slice(1));
});
