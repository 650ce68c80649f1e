/** The way to root on a machine, and the lines that pass on it. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Transform } from 'node:stream';

import { expect, onTestFinished, test, vi } from 'vitest';

import { destinationOf } from '../../cli/migrate/options.ts';
import { reconnectMs } from '../../remote/link.ts';
import { obstaclesIn } from '../../remote/machine-obstacles.ts';
import { inspectScript } from '../../remote/machine-scripts.ts';
import { Disconnected, Peer } from '../../remote/peer.ts';
import { rootCommand, startAsRoot, toEnd } from '../../remote/root-shell.ts';
import { isOnPath } from '../setup/toolchain.ts';

test.runIf(isOnPath('ssh')).for([
  ['CORP\\ann@a', 'b', 'user CORP\\ann\nhostname b\nport 22\n'],
  ['ssh://admin@a:2222', '[fd00::2]', 'user admin\nhostname fd00::2\nport 2222\n'],
  ['ssh://admin@[fd00::1]', 'fd00::2', 'user admin\nhostname fd00::2\nport 22\n'],
] as const)('after --ssh %s, ssh understands the peer %s', ([first, peer, settings]) => {
  const [ssh, ...words] = rootCommand(destinationOf({ ssh: [first] }, 'n2', peer), 'true');
  // With -G, it only prints its settings.
  expect(execFileSync(ssh, ['-G', '-F', '/dev/null', ...words]).toString()).toContain(settings);
});

test.runIf(isOnPath('ssh')).for(['none', '90'])(
  'ssh keeps the user’s ConnectTimeout of %s, which includes the login to a jump host',
  (value) => {
    const directory = mkdtempSync(join(tmpdir(), 'quorumshift-ssh-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const config = join(directory, 'config');
    writeFileSync(config, value === 'none' ? '' : `ConnectTimeout ${value}\n`);
    const [ssh, ...words] = rootCommand('admin@a', 'true');
    const settings = execFileSync(ssh, ['-G', '-F', config, ...words]).toString();
    expect(settings).toContain(`connecttimeout ${value}\n`);
  },
);

/** The prompts are those of sudo 1.9 and sudo-rs 0.2. */
test.for([
  ['%s', null],
  ['[sudo: %s] Password: ', null],
  ['[sudo: %s] Verification code: ', 'sudo asks "Verification code:"'],
] as const)('the prompt %j of sudo is answered or shown', async ([prompt, problem]) => {
  const sudo = `until [ "$word" = right ]; do printf '${prompt}' "$3" >&2; read word || exit; done; shift 3; exec "$@"`;
  withPrograms({ id: 'echo 1000', sudo });
  const shell = startAsRoot(null, 'cat', async (_, refusals) => (refusals ? 'right' : 'wrong'));
  expect(await toEnd(shell, Buffer.from('input'))).toEqual(
    problem === null
      ? { output: 'input', reason: null }
      : { output: '', reason: expect.stringContaining(problem) },
  );
});

/** Puts these shell scripts first on the PATH. */
function withPrograms(programs: Record<string, string>): void {
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-login-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const [name, text] of Object.entries(programs))
    writeFileSync(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env['PATH']}`);
}

const login = 'for last; do :; done; exec sh -c "$last"';

test.for([
  ['echo Please login as admin; exit 142', 'Please login as admin (exit status 142)'],
  ['echo Please login as admin', 'Please login as admin (exit status 0)'],
  ['exit 1', 'its command ended with status 1, and printed nothing'],
  ['echo Permission denied >&2; exit 255', 'Permission denied'],
  ['exit 255', 'the connection was lost'],
  [login, 'uname: denied (exit status 126)'],
  [`${login} 2>&1`, 'uname: denied (exit status 126)'],
] as const)('a login that does %j is reported as %j', async ([ssh, expected]) => {
  withPrograms({ ssh, id: 'echo 0', uname: 'echo uname: denied >&2; exit 126' });
  const { reason } = await toEnd(startAsRoot('m1', inspectScript({}, []), async () => ''));
  expect(reason).toBe(expected);
});

test('a session recorder that merges the two streams passes sudo’s prompt and the input', async () => {
  const sudo = 'printf %s "$3" >&2; read word; [ "$word" = right ] || exit; shift 3; exec "$@"';
  withPrograms({ ssh: `echo recording; ${login} 2>&1`, id: 'echo 1000', sudo });
  const shell = startAsRoot('m1', 'cat', async () => 'right');
  const { output, reason } = await toEnd(shell, Buffer.from('input'));
  expect([output.split('\n').at(-1), reason]).toEqual(['input', null]);
});

test('a read-only directory of units is an obstacle, except to an open migration', () => {
  const needs = { platform: 'Linux', diskBytes: 0, libraries: [], glibc: null };
  const facts = 'platform=Linux\nhas=systemd\nreadonly=/etc/systemd/system';
  expect(obstaclesIn(facts, needs)).toEqual([expect.stringContaining('system is read-only')]);
  expect(obstaclesIn(`${facts}\nhas=job`, needs)).toEqual([]);
});

test('logins that keep failing become rare', () => {
  expect([1, 2, 3, 6, 5_000].map(reconnectMs)).toEqual([2_000, 4_000, 8_000, 60_000, 60_000]);
});

test.for<[string, (line: string) => string, number]>([
  ['repeated', (line) => line + line, 1],
  ['damaged', (line) => line.slice(9), 0],
  ['lost', () => '', 0],
])('a line that is %s ends the connection, and no call runs twice', async ([, fault, runs]) => {
  let [isNext, count] = [false, 0];
  const there = new Transform({
    transform(line: Buffer, _encoding, done) {
      done(null, isNext ? fault(line.toString()) : line);
      isNext = false;
    },
  });
  const back = new PassThrough();
  const served = { greet: async () => {}, work: () => new Promise(() => void (count += 1)) };
  const [remote, local] = [new Peer(there, back, served), new Peer<typeof served>(back, there, {})];
  await local.call('greet');
  there.write('the output of a login script\n');
  await local.call('greet');
  isNext = true;
  await expect(local.call('work')).rejects.toThrow(Disconnected);
  expect([remote.isOpen, count]).toEqual([false, runs]);
});
