/** Runs the worker of examples/library/own-workflow in a project that has the package. */
import { spawn, type ChildProcess } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { expect, onTestFinished } from 'vitest';

import { at, type InstalledPackage } from './installed-package.ts';

export async function compileOwnWorkflow(installed: InstalledPackage): Promise<void> {
  const source = (name: string) => readFile(`examples/library/own-workflow/${name}.ts`, 'utf8');
  await writeFile(join(installed.root, 'activities.ts'), await source('activities'));
  // Temporal notices a killed worker only after the heartbeat's time-out.
  await writeFile(
    join(installed.root, 'workflow.ts'),
    at(await source('workflow'), { '30s': '5s' }),
  );
  const worker = `import type {} from './workflow.js';\n${await source('worker')}`;
  expect(await installed.compile('worker', worker)).toEqual([]);
}

export function startOwnWorker(
  { root: cwd }: InstalledPackage,
  env: NodeJS.ProcessEnv,
): ChildProcess {
  const worker = spawn(process.execPath, ['worker.js'], {
    cwd,
    env: { ...process.env, ...env },
    stdio: 'ignore',
  });
  onTestFinished(() => void worker.kill('SIGKILL'));
  return worker;
}
