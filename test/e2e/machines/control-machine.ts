/** The machine `control` of the production guide, and an operator's shell on it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';

import { expect, onTestFinished } from 'vitest';

import type { Result } from '../../../cli/enroll/plan-text.ts';
import { quoted } from '../../../core/text/shell-word.ts';
import { toolchains } from '../../setup/toolchain.ts';
import type { Ran } from './computer.ts';
import type { Machine } from './machine.ts';
import { started } from './migrate-journey.ts';
import type { Network } from './network.ts';

/**
 * Returns the control machine's programs, keyed by their paths there. Node is on no machine's PATH,
 * so an agent has to bring its own.
 */
export const controlPrograms = () => ({
  '/srv/node': process.execPath,
  '/usr/bin/temporal': process.env[toolchains.temporal] ?? '',
});

/** The first code block of the guide that has this text. */
export async function guideBlock(text: string, guide = 'production'): Promise<string> {
  const parts = (await readFile(`docs/operate/${guide}.md`, 'utf8')).split(/^ *```.*$/m);
  const block = parts.find((part, i) => i % 2 === 1 && part.includes(text));
  if (block === undefined) throw new Error(`the guide has no ${text}`);
  return block
    .replace('temporal.example.com', 'control')
    .replace('https://hooks.example.com', 'http://127.0.0.1:9000')
    .trim();
}

/** Starts the guide's webhook, which appends what it receives to `/root/notifications`. */
export async function startWebhook(control: Machine): Promise<void> {
  const script = `http.createServer(async (request, response) => {
    fs.appendFileSync("/root/notifications", (await request.toArray()).join("") + os.EOL);
    response.end();
  }).listen(9000, "127.0.0.1")`;
  await control.run(`systemd-run /srv/node -e ${quoted(script)}`);
}

export async function startTemporal(control: Machine, address = '0.0.0.0'): Promise<void> {
  const temporal = `/usr/bin/temporal server start-dev --headless --ip ${address} -f /opt/temporal.db`;
  await control.write(
    '/etc/systemd/system/temporal.service',
    `[Service]\nUser=root\nExecStart=${temporal}\nRestart=always\n`,
  );
  await control.run('systemctl start temporal');
  await control.until('temporal operator namespace describe -n default');
}

export class ControlShell {
  readonly machine: Machine;

  /** Opens a shell on the machine, with the operator's SSH key and the servers' CA in `ca.pem`. */
  static async open({ operator }: Network, machine: Machine): Promise<ControlShell> {
    for (const [from, to] of Object.entries({
      id: '.ssh/id_ed25519',
      known_hosts: '.ssh/known_hosts',
      'tls/ca.pem': 'ca.pem',
    }))
      await machine.write(`/root/${to}`, `${await operator.run(`cat ${from}`)}\n`);
    await machine.run('chmod 600 /root/.ssh/*; touch /root/variables; ln -s /srv/node /usr/bin/');
    return new ControlShell(machine);
  }

  private constructor(machine: Machine) {
    this.machine = machine;
  }

  /** Runs a script and returns its output. Variables that it exports stay for later commands. */
  run(script: string): Promise<string> {
    return this.machine.run(
      `${inShell(script)}\nexport -p >/root/variables.$$; mv /root/variables.$$ /root/variables`,
    );
  }

  attempt(script: string): Promise<Ran> {
    return this.machine.attempt(inShell(script));
  }

  onTerminal(line: string) {
    return this.start(`script -qfec ${quoted(line)} /dev/null`);
  }

  start(line: string) {
    return started(
      line,
      this.machine.command('bash', '--norc', '-c', inShell(`echo $$ >pid; exec ${line}`)),
    );
  }

  async enroll(words: string): Promise<Result> {
    const { code, out, text } = await this.start(`quorumshift enroll ${words} --yes -o json`).ended;
    expect(code, `${text}${out}`).toBe(0);
    return JSON.parse(out) as Result;
  }

  /** Runs `quorumshift enroll`, which must fail. @returns what it has printed, on one line */
  async refusal(words: string): Promise<string> {
    const { code, out, text } = await this.start(`quorumshift enroll ${words} --yes`).ended;
    expect(code, `${out}${text}`).not.toBe(0);
    return `${out}${text}`.replaceAll(/\s+/g, ' ');
  }

  /** Forwards a port of this computer to the API, as `ssh -L` would. @returns its URL */
  async forwardApi(): Promise<string> {
    const relay = 'exec 3<>/dev/tcp/127.0.0.1/8240; cat <&3 & exec >&-; cat >&3; kill $!';
    const [program, ...args] = this.machine.command('bash', '--norc', '-c', relay);
    const server = createServer((socket) => {
      const { stdin, stdout } = spawn(program, args, { stdio: ['pipe', 'pipe', 'ignore'] });
      for (const stream of [socket, stdin]) stream.on('error', () => socket.destroy());
      stdout.pipe(socket).pipe(stdin);
    });
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }
}

const inShell = (script: string): string => `. /root/variables; cd /root; ${script}`;

/** Returns the value of a systemd unit's property on each machine. */
export function shown(
  machines: readonly Machine[],
  unit: string,
  property: string,
): Promise<string[]> {
  return Promise.all(machines.map((one) => one.run(`systemctl show -P ${property} ${unit}`)));
}

/** Lists everything that Quorumshift has installed on the machine, except the records. */
export function installedOn(machine: Machine): Promise<string> {
  return machine.run(
    'find /etc /usr/local /opt/quorumshift-* /run/quorumshift-* -name "*quorumshift*" -prune 2>/dev/null || true',
  );
}
