/** Machines that hang, behind a stand-in for `ssh`. The tests move the clock of the waits. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';

import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';

import { progressTable, type Progress } from '../../cli/migrate/text/progress-text.ts';
import { Link, type LinkOptions } from '../../remote/link.ts';
import { Logins } from '../../remote/logins.ts';
import { otherMachine } from '../../remote/machine-scripts.ts';
import { Machines } from '../../remote/machines.ts';
import { startAsRoot, toEnd } from '../../remote/root-shell.ts';
import { isPrompting } from '../../remote/ssh-prompt.ts';
import { shellSteps } from '../../remote/waits.ts';
import { eventually } from '../e2e/support/eventually.ts';

const hang = 'exec sleep 600';
const asRoot = 'echo $mark-login >&2; echo $mark-root >&2';

let directory = '';
let lines: string[] = [];
const options: LinkOptions = {
  say: (line) => void lines.push(line),
  password: async () => '',
  tools: [],
  upload: {
    bytes: Buffer.alloc(0),
    digest: '0',
    needs: { platform: '', diskBytes: 0, libraries: [], glibc: null },
  },
};

beforeEach(() => {
  [directory, lines] = [mkdtempSync(join(tmpdir(), 'quorumshift-waits-')), []];
  vi.stubEnv('PATH', `${directory}:${process.env['PATH']}`);
});

afterEach(() => {
  vi.useRealTimers().unstubAllEnvs();
  rmSync(directory, { recursive: true });
});

function sshDoes(script: string): void {
  const mark = `mark=$(echo "$*" | grep -oE '[0-9a-f-]{36}' | head -n 1)`;
  writeFileSync(join(directory, 'ssh'), `#!/bin/sh\ncd ${directory}; ${mark}\n${script}\n`, {
    mode: 0o755,
  });
}

const holdClock = (): unknown => vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
const pass = (seconds: number): unknown => vi.advanceTimersByTime(seconds * 1000);

test.for([
  ['login', 'true'],
  ['sudo', 'echo $mark-login >&2'],
  ['upload', asRoot],
  ['greeting', `${asRoot}; echo quorumshift-step-greeting >&2`],
] as const)('a hanging %s is shown, and then given up', async ([name, before]) => {
  sshDoes(`${before}; ${hang}`);
  holdClock();
  const { what, limitSeconds } = shellSteps[name];
  const shell = startAsRoot('m1', 'true', options.password, {
    ...options,
    step: shellSteps.upload,
  });
  const ended = toEnd(shell, Buffer.alloc(2 ** 23));
  await eventually(what, async () => shell.wait.step.what === what);
  pass(30);
  expect(lines).toEqual([expect.stringContaining(`still waiting for ${what} (30 s`)]);
  expect(lines.join()).not.toContain('8 of 8 MB');
  pass(limitSeconds);
  expect((await ended).reason).toContain(`gave up waiting for ${what}`);
});

test('a slow upload is shown, but not given up', async () => {
  const take = 'until [ -e go$n ]; do sleep 0.02; done; head -c 2000000 >/dev/null; : >took$n';
  sshDoes(`${asRoot}; for n in 1 2 3 4; do ${take}; done; cat`);
  holdClock();
  const ended = new Logins('m1', options).run('true', shellSteps.upload, Buffer.alloc(8e6));
  for (const n of [1, 2, 3, 4]) {
    pass(100);
    writeFileSync(join(directory, `go${n}`), '');
    await eventually('a part', async () => existsSync(join(directory, `took${n}`)));
  }
  expect(await ended).toEqual({ output: '', reason: null });
  expect(lines.at(-1)).toMatch(/the upload \(270 s, [67] of 8 MB sent/);
});

test('a person may take an hour for the password of sudo', async () => {
  sshDoes(
    'echo $mark-login >&2; printf $mark-prompt >&2; read word; echo $word; echo $mark-root >&2',
  );
  holdClock();
  const shell = startAsRoot(
    'm1',
    'true',
    async () => {
      pass(3_600);
      return 'late';
    },
    options,
  );
  expect([await toEnd(shell), lines]).toEqual([{ output: 'late\n', reason: null }, []]);
});

test('a prompt of ssh itself, or of its children, stops the clock', async () => {
  const asks = spawn('script', ['-qec', 'exec 3</dev/tty; echo; read word', '/dev/null']);
  onTestFinished(() => void asks.stdin.end('\n'));
  await once(asks.stdout, 'data');
  expect(isPrompting(asks.pid ?? 0)).toBe(true);

  vi.stubEnv('SSH_ASKPASS', 'a-dialog');
  sshDoes(`mkfifo answer; sh -c ': >asked; read word <answer' a-dialog; ${asRoot}`);
  holdClock();
  const ended = toEnd(startAsRoot('m1', 'true', options.password, options));
  await eventually('the dialog', async () => existsSync(join(directory, 'asked')));
  pass(600);
  writeFileSync(join(directory, 'answer'), '\n');
  expect([(await ended).reason, lines]).toEqual([null, []]);
});

test('a login that hangs in a ControlMaster is repeated without it', async () => {
  sshDoes(`case "$1 $2" in '-O check') ;; '-S none') ${asRoot}; echo alone ;; *) ${hang} ;; esac`);
  holdClock();
  const ended = new Logins('m1', options).run('true', shellSteps.inspect);
  pass(shellSteps.login.limitSeconds);
  expect(await ended).toEqual({ output: 'alone\n', reason: null });
});

/** Notes each new connection, and runs `login` for it. */
function sshShares(login = ''): () => string[] {
  sshDoes(`case "$*" in
    -G*) cat settings 2>/dev/null; exit ;;
    -O*) exit 255 ;;
    *ControlMaster=no*) ${asRoot}; [ -e elsewhere ] || exit 0
      rm elsewhere; echo '${otherMachine}' >&2; exit 1 ;;
    *ControlMaster=yes*) echo "$2" >>connections; ${login}
      echo $mark-login >&2; exec cat ;;
    *) echo theirs >>connections; ${asRoot} ;;
  esac`);
  return () => readFileSync(join(directory, 'connections'), 'utf8').trim().split('\n');
}

function sharedLogins(): { logins: Logins; run: () => Promise<string | null> } {
  const logins = new Logins('m1', { ...options, shares: true });
  logins.pauses = [0, 0];
  onTestFinished(() => logins.disconnect());
  return { logins, run: async () => (await logins.run('true', shellSteps.inspect)).reason };
}

test('scripts share a private connection, until it leads to another machine', async () => {
  const connections = sshShares();
  const { logins, run } = sharedLogins();
  expect([await run(), await run(), await run()]).toEqual([null, null, null]);
  expect(connections().map((socket) => statSync(dirname(socket)).mode & 0o777)).toEqual([0o700]);
  writeFileSync(join(directory, 'elsewhere'), '');
  expect(await run()).toBeNull();
  await logins.disconnect();
  expect(connections().map((socket) => existsSync(dirname(socket)))).toEqual([false, false]);
});

test.for([
  ['controlmaster auto\ncontrolpath /m\ncontrolpersist 600\n', true],
  ['controlmaster auto\ncontrolpath /m\ncontrolpersist no\n', false],
  ['controlmaster true\ncontrolpath /m\ncontrolpersist 600\n', false],
] as const)('with %j, the user’s own master is used: %s', async ([settings, isUsed]) => {
  const connections = sshShares();
  writeFileSync(join(directory, 'settings'), settings);
  await sharedLogins().run();
  expect(connections()[0] === 'theirs').toBe(isUsed);
});

const closed = 'kex_exchange_identification: Connection closed by remote host';

test.for([
  [`ssh: connect to host jump port 22: Connection refused ${closed}`, 2, 3, true],
  ['ssh: connect to host m1 port 22: Connection refused', 9, 3, false],
  [`admin@jump: Permission denied (publickey). ${closed}`, 9, 1, false],
  [`channel 0: open failed: connect failed: No route to host ${closed}`, 9, 1, false],
  [`${closed}\r\nConnection closed by UNKNOWN port 65535`, 2, 3, true],
  ['Connection closed by 10.0.0.1 port 22', 9, 1, false],
] as const)(
  'after %j, up to %i times, it connects %i times',
  async ([text, most, count, works]) => {
    const connections = sshShares(
      `[ $(wc -l <connections) -gt ${most} ] || { echo '${text}' >&2; exit 255; }`,
    );
    expect(await sharedLogins().run()).toBe(works ? null : text);
    expect(connections()).toHaveLength(count);
  },
);

test('a lost session returns through the ControlMaster if a new login is refused', async () => {
  const source = { log: 'wal:///raft', meta: 'wal:///raft', snapshot: 'wal:///raft' };
  const members = [{ member: 'n1', host: 'm1', agentId: null, raftId: 'n1', source, target: null }];
  const names = { contractVersion: 1, rolloutId: 'r1', requestedBy: 'operator', cluster: 'kv' };
  const rollout = { ...names, members, policy: { shape: 'binary' } };
  const run = { runId: '0'.repeat(12), goal: 'upgrade', operator: 'root', isRollingBack: false };
  const job = { ...run, rollout, addresses: {}, bytesBefore: {} };
  const session = `import { Peer } from '${resolve('dist/remote/peer.js')}';
    new Peer(process.stdin, process.stdout, {
      claim: async () => (${JSON.stringify(job)}),
      admitAgent: async () => {},
      survey: () => process.exit(1),
    });`;
  writeFileSync(join(directory, 'session.mjs'), session);
  sshDoes(`if [ "$1 $2" = '-S none' ]; then echo 'Permission denied (publickey).' >&2; exit 255; fi
    ${asRoot}; case "$*" in *session-main*) exec '${process.execPath}' session.mjs ;; esac`);
  const link = new Link('m1', options);
  await link.open();
  const staying = link.stayConnected(job.runId, 'default');
  await expect(link.call('survey')).rejects.toHaveProperty('code', 'migrate.unreachable');
  await eventually('the second session', async () => lines.includes('m1: connected again'));
  expect(lines.join()).toContain('Permission denied');
  await link.close();
  await staying;
});

test('a call that only reads times out, but one that changes the machine does not', async () => {
  const session = `import { Peer } from '${resolve('dist/remote/peer.js')}';
    let finish;
    new Peer(process.stdin, process.stdout, {
      claim: async () => null,
      survey: () => new Promise(() => {}),
      uninstall: () => new Promise(() => {}),
      undoChange: () => new Promise((done) => (finish = done)),
      agentState: async () => finish('done'),
    });`;
  writeFileSync(join(directory, 'session.mjs'), session);
  sshDoes(`${asRoot}; case "$*" in *session-main*) exec '${process.execPath}' session.mjs ;; esac`);
  const link = new Link('m1', options);
  await link.open();
  holdClock();
  const [read, change] = [link.call('survey'), link.call('undoChange')];
  pass(3_600);
  await expect(read).rejects.toThrow('m1: gave up waiting for the list of its installed files');
  expect(lines.at(-1)).toBe('m1: still waiting for the change to be undone (3570 s)');
  await link.call('agentState');
  expect(await change).toBe('done');
  vi.useRealTimers();
  await link.close();
});

test('one machine’s error is reported while another hangs', async () => {
  vi.useFakeTimers();
  const machines = new Machines(options);
  for (const name of ['m1', 'm2']) machines.links.set(name, new Link(name, options));
  void machines.each((_, host) =>
    host === 'm1' ? new Promise(() => {}) : Promise.reject(new Error('m2 is full')),
  );
  await vi.runAllTimersAsync();
  expect(lines).toEqual(['error: m2 is full']);
});

test('an unreachable machine is skipped only if the caller allows that [ENROLL-1]', async () => {
  sshDoes('echo Host key verification failed. >&2; exit 255');
  const destinations = new Map([['n1', 'm1']]);
  await expect(new Machines(options).openAll(destinations)).rejects.toThrow('Host key');
  const machines = new Machines(options);
  await machines.openAll(destinations, (host) => void lines.push(host));
  expect([lines, machines.links.size]).toEqual([['n1'], 0]);
});

test('a voter whose SSH is lost is unknown, and not down', () => {
  const members = ['n1', 'n2', 'n3'].map((member) => ({ member, host: member }));
  const condition = { kind: 'up', role: 'follower', hasLeader: true, voters: 3 };
  const records = members.map(({ member }) => ({ member, condition, state: 'untouched' }));
  const seen = {
    job: { rollout: { members }, addresses: {} },
    records,
    report: null,
    unreachable: ['n2', 'n3'],
  };
  expect(progressTable(seen as unknown as Progress)).toContain(
    '3 voters: 1 up, 2 unknown, 2 needed; a leader is known',
  );
});
