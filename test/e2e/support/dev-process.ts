/** `quorumshift dev` as users start it, on a server and ports of its own. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { onTestFinished } from 'vitest';

import { program, runCli, type CliResult } from '../../cli/run-cli.ts';
import { freePorts } from '../../setup/free-ports.ts';
import { lightNode } from '../../setup/process-environment.ts';

/** A directory for one machine's `dev`, and the ports that it takes each time. */
export interface DevPlace {
  readonly root: string;
  readonly stateDir: string;
  readonly port: number;
  /** A command beside it: in the same shell, without options that name its places. */
  cli(...args: readonly string[]): Promise<CliResult>;
}

export interface RunningDev {
  readonly child: ChildProcess;
  readonly said: () => string;
  readonly api: string;
  /** Its exit code and signal. */
  readonly ended: Promise<unknown[]>;
  end(signal: 'SIGTERM' | 'SIGKILL'): Promise<unknown[]>;
}

/** @param settings of the agent, besides machine and places */
export async function makeDevPlace(settings: object = {}): Promise<DevPlace> {
  const root = await mkdtemp(join(tmpdir(), 'quorumshift-dev-'));
  const stateDir = join(root, 'state');
  const port = await freePorts(3);
  const config = { host: 'm1', stateDir, roots: [root], reserveBytes: 0, ...settings };
  await writeFile(join(root, 'agent.json'), JSON.stringify(config));
  onTestFinished(async () => {
    for (const pid of await pidsNaming(root)) process.kill(pid, 'SIGKILL');
    await rm(root, { recursive: true, force: true, maxRetries: 5 });
  });
  const env = { TEMPORAL_ADDRESS: `127.0.0.1:${port}` };
  return { root, stateDir, port, cli: (...args) => runCli(args, { env }) };
}

/** Resolves when it is ready. @throws with what it has said, when it ends before */
export async function startDev(place: DevPlace, env: NodeJS.ProcessEnv = {}): Promise<RunningDev> {
  const { root, port } = place;
  const ports = ['--port', `${port}`, '--ui-port', `${port + 1}`, '--api-port', `${port + 2}`];
  const { TEMPORAL_ADDRESS: _shared, ...rest } = process.env;
  const child = spawn(
    process.execPath,
    [...lightNode, program, 'dev', '--config', join(root, 'agent.json'), ...ports],
    { env: { ...rest, ...env }, stdio: ['ignore', 'ignore', 'pipe'] },
  );
  const ended = once(child, 'close');
  let stderr = '';
  await new Promise<void>((ready, reject) => {
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      stderr += text;
      if (stderr.includes('the API is ready at')) ready();
    });
    void ended.then(() => reject(new Error(stderr)));
  });
  return {
    child,
    said: () => stderr,
    ended,
    api: `http://127.0.0.1:${port + 2}`,
    end: (signal) => {
      child.kill(signal);
      return ended;
    },
  };
}

export async function pidsNaming(text: string): Promise<number[]> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const commands = await Promise.all(
    pids.map((pid) => readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')),
  );
  return pids.filter((_pid, i) => commands[i]?.includes(text)).map(Number);
}
