import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { access, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { inspect } from 'node:util';

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import {
  killPreviousHook,
  runHook,
  waitForPreviousHook,
  type HookRun,
} from '../../../activities/hooks/hook-runner.ts';
import { makeDirectories } from '../../../storage/files/durable-files.ts';
import { nodeFileLayer } from '../../../storage/files/node-file-layer.ts';
import { runOperatorCommand, type OutputTerms } from '../../../storage/os/private-output.ts';
import { CrashFileLayer } from '../../../storage/testing/crash-file-layer.ts';

let directory: string;
let ledgerPath: string;
const files = nodeFileLayer;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'hooks-'));
  ledgerPath = join(directory, 'hooks.json');
});

afterEach(async () => {
  await killPreviousHook({ files, ledgerPath, graceMs: 0 });
  await rm(directory, { recursive: true });
});

function terms(isShown: boolean): OutputTerms {
  return { directory, file: 'output/stop.log', machine: 'm1', isShown: () => isShown };
}

function shell(script: string, options: Partial<HookRun> = {}): HookRun {
  return {
    hook: 'stop',
    replica: 'c1/m1',
    command: '/bin/sh',
    args: ['-c', script],
    env: {},
    timeoutMs: 20_000,
    graceMs: 100,
    ledgerPath,
    output: terms(true),
    files,
    ...options,
  };
}

/** Waits for the marker file and returns its text. */
function marker(name: string): Promise<string> {
  return vi.waitFor(
    async () => {
      const text = await readFile(join(directory, name), 'utf8');
      if (text === '') throw new Error('empty as yet');
      return text.trim();
    },
    { interval: 10 },
  );
}

async function exists(name: string): Promise<boolean> {
  return access(join(directory, name)).then(
    () => true,
    () => false,
  );
}

/** Whether the process is alive. A zombie, which its new parent has yet to collect, is not. */
function isAlive(pid: string | number): boolean {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return text[text.lastIndexOf(')') + 2] !== 'Z';
  } catch {
    return false;
  }
}

function printed(stream = 'stdout'): Promise<string> {
  return readFile(`${ledgerPath}.${stream}`, 'utf8');
}

describe('the hook runner', () => {
  it('a hook gets its arguments and variables, and writes its output to private files [OPS-7]', async () => {
    const run = shell('echo "$1 $GIVEN"; echo warning >&2', { env: { GIVEN: 'value' } });
    await writeFile(`${ledgerPath}.stderr`, '', { mode: 0o644 });
    const result = await runHook({ ...run, args: [...run.args, 'sh', 'two words'] });
    expect(result).toEqual({ durationMs: expect.any(Number) });
    expect([await printed(), await printed('stderr')]).toEqual(['two words value\n', 'warning\n']);
    for (const stream of ['stdout', 'stderr'])
      expect((await stat(`${ledgerPath}.${stream}`)).mode & 0o777).toBe(0o600);
  });

  it.each([
    ['exit 3', /exit code 3$/],
    ['set -x; token=secret; echo why >&2; exit 3', /exit code 3: why$/],
    ['echo secret; echo why >&2; exit 3', /exit code 3: why$/],
  ])(
    'when a hook or operator command fails with %j, the error shows only its stderr [OPS-7]',
    async (script, end) => {
      await expect(runHook(shell(script))).rejects.toThrow(end);
      const command = { exec: ['sh', '-c', script], timeoutMs: 60_000, maxOutputBytes: 100 };
      await expect(runOperatorCommand(command, terms(true))).rejects.toThrow(end);
    },
  );

  it('a failed hook’s output is kept in a private file that the next hook leaves intact [OPS-7]', async () => {
    const failing = shell('set -x; token=secret; echo why; exit 3', { output: terms(false) });
    const error: unknown = await runHook(failing).catch((thrown: unknown) => thrown);
    await runHook(shell('true'));
    const file = join(directory, 'output/stop.log');
    expect(inspect(error)).not.toMatch(/secret|why/);
    expect(error).toMatchObject({
      message: `The stop hook of c1/m1 failed: exit code 3; to see its output, run "sudo cat ${file}" on machine m1`,
    });
    expect(await readFile(file, 'utf8')).toMatch(/^why\n\+ token=secret\n/);
    expect((await stat(file)).mode & 0o777).toBe(0o600);
  });

  it('a failed hook’s hidden output stays out of the error even if it cannot be saved [OPS-7]', async () => {
    await writeFile(join(directory, 'output'), '');
    await expect(
      runHook(shell('echo secret >&2; exit 3', { output: terms(false) })),
    ).rejects.toThrow(/exit code 3; its output could not be kept (?!.*secret)/);
  });

  it('when a hook prints 36 MB and fails, only the last 64 KiB of each stream are kept', async () => {
    const noise = 'yes 12345678 | head -c 36000000';
    // Output written during a truncation may be lost, so the hook waits before its last lines.
    const words = 'sleep 1; echo last line; echo why >&2; exit 3';
    const failing = shell(`${noise}; ${noise} >&2; ${words}`);
    await expect(runHook(failing)).rejects.toThrow(/exit code 3: .*345.*why$/s);
    const kept = await Promise.all(
      ['stdout', 'stderr'].map((name) => readFile(`${ledgerPath}.${name}`, 'utf8')),
    );
    expect(kept.map((text) => text.length)).toEqual([64 * 1024, 64 * 1024]);
    expect(kept[0]?.endsWith('last line\n')).toBe(true);
    expect(kept[1]?.endsWith('why\n')).toBe(true);
  });

  it('when a hook prints 40 MB, its output file is truncated while the hook still runs', async () => {
    const running = runHook(
      shell(`yes 12345678 | head -c 40000000; echo > ${directory}/printed; sleep 60`, {
        timeoutMs: 30_000,
      }),
    );
    const ended = running.catch((error: unknown) => error);
    await vi.waitFor(async () => {
      expect(await exists('printed')).toBe(true);
      expect((await stat(`${ledgerPath}.stdout`)).size).toBeLessThan(2 * 1024 * 1024);
    }, 25_000);
    await killPreviousHook({ files, ledgerPath, graceMs: 0 });
    await expect(ended).resolves.toHaveProperty('code', 'hook.failed');
  });

  it('a hook does not inherit the agent’s own environment variables', async () => {
    vi.stubEnv('TEMPORAL_API_KEY', 'hunter2');
    await runHook(shell('env'));
    expect(await printed()).not.toContain('hunter2');
    expect(await printed()).toContain('PATH=');
    vi.unstubAllEnvs();
  });

  it.each([
    ['exit code 3: no such unit', shell('echo no such unit >&2; exit 3')],
    ['ended by SIGKILL', shell('kill -9 $$')],
  ])('a hook that exits abnormally fails with "%s"', async (actual, run) => {
    const message = `The stop hook of c1/m1 failed: ${actual}`;
    await expect(runHook({ ...run, ledgerPath })).rejects.toMatchObject({
      code: 'hook.failed',
      message,
    });
  });

  it('a hook whose command does not exist fails with exit code 127', async () => {
    const run = shell('', { command: join(directory, 'absent') });
    await expect(runHook(run)).rejects.toThrow('exit code 127');
  });

  it('a hook that times out is killed with every process that it started [OPS-7]', async () => {
    const stubborn = `trap '' TERM; (trap '' TERM; echo $$ > ${directory}/first; sh -c 'echo $$ > ${directory}/below; sleep 60; sleep 60') & wait; sleep 60; sleep 60`;
    await expect(runHook(shell(stubborn, { timeoutMs: 3_000 }))).rejects.toMatchObject({
      code: 'hook.failed',
      message: expect.stringContaining('longer than 3000 ms'),
    });
    expect(isAlive(await marker('first'))).toBe(false);
    expect(isAlive(await marker('below'))).toBe(false);
    await runHook(shell('true'));
  });

  it('cancelling an attempt kills its hook and throws the cancellation’s reason', async () => {
    const cancel = new AbortController();
    const running = runHook(
      shell(`echo $$ > ${directory}/pid; sleep 60`, { signal: cancel.signal }),
    );
    const pid = await marker('pid');
    cancel.abort(new Error('cancelled'));
    await expect(running).rejects.toThrow('cancelled');
    expect(isAlive(pid)).toBe(false);
    await expect(runHook(shell('true', { signal: cancel.signal }))).rejects.toThrow('cancelled');
  });

  it('a process that a hook leaves running blocks the next hook until it is gone [OPS-7]', async () => {
    await runHook(shell(`sleep 60 & echo $! > ${directory}/pid`));
    const pid = await marker('pid');
    expect(isAlive(pid)).toBe(true);
    await expect(runHook(shell(`touch ${directory}/second`))).rejects.toMatchObject({
      code: 'hook.still-running',
    });
    expect(await waitForPreviousHook({ files, ledgerPath, timeoutMs: 0 })).toBe(false);
    await killPreviousHook({ files, ledgerPath, graceMs: 100 });
    expect(isAlive(pid)).toBe(false);
    expect(await waitForPreviousHook({ files, ledgerPath, timeoutMs: 0 })).toBe(true);
    await runHook(shell(`touch ${directory}/third`));
    expect([await exists('second'), await exists('third')]).toEqual([false, true]);
  });

  it('a node that a start hook leaves running neither blocks the next hook nor writes to its output [OPS-7]', async () => {
    const node = `(while [ -d ${directory} ]; do echo node; sleep 0.01; done) &`;
    await runHook(shell(`${node} echo $! > ${directory}/pid`, { hook: 'start' }));
    expect(await waitForPreviousHook({ files, ledgerPath, timeoutMs: 0 })).toBe(true);
    await runHook(shell('sleep 0.1; echo probe'));
    expect(await printed()).toBe('probe\n');
    expect(isAlive(await marker('pid'))).toBe(true);
  });

  it('a process that a hook starts in a new session does not block the next hook', async () => {
    await runHook(shell(`setsid sh -c 'echo $$ > ${directory}/pid; exec sleep 60' &`));
    const pid = await marker('pid');
    await waitForPreviousHook({ files, ledgerPath, timeoutMs: 10_000 });
    await runHook(shell('true'));
    expect(isAlive(pid)).toBe(true);
    process.kill(Number(pid), 'SIGKILL');
  });

  it('a hook does not run if writing its record to disk fails [OPS-7]', async () => {
    const failing = new CrashFileLayer();
    await makeDirectories(failing, dirname(ledgerPath));
    failing.failAt({ operation: 'sync', code: 'EIO', nth: 1 });
    const run = shell(`touch ${directory}/ran`, { files: failing });
    await expect(runHook(run)).rejects.toThrow('EIO');
    await runHook(shell('true'));
    expect(await exists('ran')).toBe(false);
  });

  it('a hook does not run if the guard of its step rejects the attempt [OPS-5]', async () => {
    const guard = () => Promise.reject(new Error('superseded'));
    await expect(runHook(shell(`touch ${directory}/ran`, { guard }))).rejects.toThrow('superseded');
    expect(await exists('ran')).toBe(false);
  });

  it.each([
    ['boot', { bootId: 'another' }],
    ['start time', { startTicks: '1' }],
  ])(
    'a process with a recorded hook’s pid but another %s is neither awaited nor killed',
    async (_what, other) => {
      await runHook(shell('true'));
      const ledger = JSON.parse(await readFile(ledgerPath, 'utf8'));
      const stranger = spawn('/bin/sleep', ['60'], { detached: true, stdio: 'ignore' });
      const { pid = -1 } = stranger;
      const startTicks = (await readFile(`/proc/${pid}/stat`, 'utf8')).split(' ')[21];
      const same = { ...ledger, pid, startTicks, gone: false };
      await writeFile(ledgerPath, JSON.stringify(same));
      await expect(runHook(shell('true'))).rejects.toMatchObject({ code: 'hook.still-running' });
      await writeFile(ledgerPath, JSON.stringify({ ...same, ...other }));
      await killPreviousHook({ files, ledgerPath, graceMs: 0 });
      await runHook(shell('true'));
      expect(isAlive(pid)).toBe(true);
      stranger.kill('SIGKILL');
    },
  );
});

/** Starts `script` in a Node process with the runner. Returns its pid and a promise of its exit. */
async function inAgent(script: string): Promise<{ pid: number; ended: Promise<unknown> }> {
  const source = `
    import { runHook } from ${JSON.stringify(moduleUrl('activities/hooks/hook-runner.js'))};
    import { nodeFileLayer } from ${JSON.stringify(moduleUrl('storage/files/node-file-layer.js'))};
    const shell = (script, files) => runHook({ hook: 'stop', replica: 'c1/m1', command: '/bin/sh',
      args: ['-c', script], env: {}, timeoutMs: 60000, files,
      ledgerPath: ${JSON.stringify(ledgerPath)} });
    ${script}`;
  const agent = spawn(process.execPath, ['--input-type=module', '-e', source], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  return { pid: agent.pid ?? -1, ended: once(agent, 'exit') };
}

function moduleUrl(path: string): string {
  return new URL(`../../../${path}`, import.meta.url).href;
}

describe('a killed agent', () => {
  it('if the agent dies between recording a hook and releasing it, the hook never runs [OPS-1] [OPS-7]', async () => {
    const { ended } = await inAgent(`
      const dies = { ...nodeFileLayer, syncDirectory: () => process.kill(process.pid, 'SIGKILL') };
      await shell('touch ${directory}/ran', dies);`);
    expect(await ended).toEqual([null, 'SIGKILL']);
    expect(await waitForPreviousHook({ files, ledgerPath, timeoutMs: 10_000 })).toBe(true);
    expect(JSON.parse(await readFile(ledgerPath, 'utf8'))).toMatchObject({ gone: false });
    expect(await exists('ran')).toBe(false);
  });

  it('if the agent dies before it has recorded a hook, the hook never runs [OPS-1] [OPS-7]', async () => {
    const { ended } = await inAgent(`
      const dies = { ...nodeFileLayer, rename: () => process.kill(process.pid, 'SIGKILL') };
      await shell('touch ${directory}/ran', dies);`);
    expect(await ended).toEqual([null, 'SIGKILL']);
    await runHook(shell('true'));
    expect([await exists('hooks.json'), await exists('ran')]).toEqual([true, false]);
  });

  it('if the agent dies during a hook, the hook continues and the next agent waits for it [OPS-7]', async () => {
    const agent = await inAgent(
      `await shell('echo $$ > ${directory}/pid; while [ ! -e ${directory}/go ]; do echo line; sleep 0.05; done; echo end > ${directory}/end', nodeFileLayer);`,
    );
    const pid = await marker('pid');
    process.kill(agent.pid, 'SIGKILL');
    await agent.ended;
    await expect(runHook(shell('true'))).rejects.toMatchObject({
      code: 'hook.still-running',
      details: { group: pid },
    });
    await writeFile(join(directory, 'go'), '');
    expect(await waitForPreviousHook({ files, ledgerPath, timeoutMs: 10_000 })).toBe(true);
    expect(await marker('end')).toBe('end');
    await runHook(shell('true'));
  });
});
