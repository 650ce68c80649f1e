/**
 * Runs scripts as root, through the system's `ssh` or on this machine. The scripts are constant but
 * for a digest. Names, paths and secrets travel as JSON on standard input (peer.ts).
 */
import { spawn } from 'node:child_process';
import { machine } from 'node:os';

import { fail } from '../core/errors.ts';
import { quoted } from '../core/text/shell-word.ts';
import { oneLine } from '../core/text/one-line.ts';
import { home } from './contract.ts';

/** Null is this machine. */
export type Destination = string | null;

const asRoot = 'cd /; if [ "$(id -u)" = 0 ]; then exec sh -ec "$0"; fi; exec sudo -n sh -ec "$0"';

/** @throws `usage.invalid` for a name that `ssh` or a ProxyCommand could read as anything else */
export function rootCommand(destination: Destination, script: string): [string, ...string[]] {
  const command: [string, ...string[]] = ['sh', '-c', asRoot, script];
  if (destination === null) return command;
  if (!/^(ssh:\/\/)?(\w[\w.@-]*@)?[\w:][\w.:-]*$/.test(destination)) {
    const reason = `${JSON.stringify(destination)} is not an SSH destination such as admin@vault-1`;
    throw fail('usage.invalid', { reason });
  }
  const limits = ['-o', 'ConnectTimeout=20', '-o', 'ServerAliveInterval=15'];
  return ['ssh', '-T', ...limits, '--', destination, command.map(quoted).join(' ')];
}

/** `problem` resolves at the end: null after a success, or else the last words. */
export function startAsRoot(destination: Destination, script: string) {
  const [program, ...args] = rootCommand(destination, script);
  const child = spawn(program, args);
  let said = '';
  child.stderr.on('data', (text: Buffer) => (said = `${said}${text.toString()}`.slice(-1_000)));
  child.stdin.on('error', () => {});
  const problem = new Promise<string | null>((resolve) => {
    child.on('error', ({ message }) => resolve(message));
    child.on('close', (code) =>
      resolve(code === 0 ? null : oneLine(said.trim()) || 'the connection was lost'),
    );
  });
  return { child, problem };
}

const runtime = (digest: string) => `${home}/${digest.slice(0, 16)}`;

export const scripts = {
  /** Changes nothing. */
  inspect: (digest: string) =>
    [
      'echo',
      'echo "platform=$(uname -sm)"',
      'if [ -d /run/systemd/system ]; then echo has=systemd; fi',
      'for is in is-enabled is-active; do if systemctl -q $is quorumshift-agent 2>/dev/null; then echo has=agent; fi; done',
      `if [ -d ${runtime(digest)} ]; then echo has=runtime; fi`,
    ].join('; '),

  /** The runtime gets its name only when it is verified, durable, and known to run. */
  unpack: (digest: string) =>
    [
      `install -d -m 700 -o 0 ${home}`,
      `new=$(mktemp -d ${home}/new.XXXXXX)`,
      `trap 'rm -rf "$new"; rmdir ${home} 2>/dev/null || true' EXIT`,
      'cd "$new"',
      'cat >upload',
      `echo '${digest}  upload' | sha256sum -c >&2`,
      'tar -xzif upload',
      'rm upload',
      'bin/node --version',
      'sync -f .',
      `mv -T "$new" ${runtime(digest)}`,
    ].join('; '),

  session: (digest: string) =>
    `exec ${runtime(digest)}/bin/node ${runtime(digest)}/dist/remote/machine/session-main.js`,
};

/** Why `migrate` cannot use a machine, from the output of `inspect`; null if it can. */
export function obstacleIn(facts: string): string | null {
  const platform = oneLine(/^platform=(.*)$/m.exec(facts)?.[1] ?? 'unknown');
  const own = `Linux ${machine()}`;
  if (platform !== own)
    return `it is ${platform}, and this installation is for ${own}; run the command on a machine of that kind`;
  if (!facts.includes('has=systemd')) return 'it does not run systemd; install an agent instead';
  return facts.includes('has=agent')
    ? 'it has an installed agent; use "cluster start", or run "systemctl disable --now quorumshift-agent" there'
    : null;
}
