/** The way to root on a machine, and the lines that pass on it. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Transform } from 'node:stream';

import { expect, onTestFinished, test, vi } from 'vitest';

import { destinationOf } from '../../cli/migrate/options.ts';
import { reconnectMs } from '../../remote/link.ts';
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
  const directory = mkdtempSync(join(tmpdir(), 'quorumshift-sudo-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  onTestFinished(() => void vi.unstubAllEnvs());
  const sudo = `until [ "$word" = right ]; do printf '${prompt}' "$3" >&2; read word || exit; done; shift 3; exec "$@"`;
  for (const [name, text] of Object.entries({ id: 'echo 1000', sudo }))
    writeFileSync(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${directory}:${process.env['PATH']}`);
  const shell = startAsRoot(null, 'cat', async (_, refusals) => (refusals ? 'right' : 'wrong'));
  expect(await toEnd(shell, Buffer.from('input'))).toEqual(
    problem === null
      ? { output: 'input', reason: null }
      : { output: '', reason: expect.stringContaining(problem) },
  );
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
