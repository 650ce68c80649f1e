/** The permanent copies of the upload. A running process keeps its own, so none is ever changed. */
import { existsSync, lstatSync } from 'node:fs';
import { readlink, realpath, rename, rm, rmdir, symlink } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';

import { processes } from '../../../activities/server/processes.ts';
import { home } from '../../contract.ts';
import { buildOf, launcher, programDirectory } from '../../enrollment.ts';
import { pathsIn, run, textAt } from '../../../install/change-files.ts';

/** Keeps the upload that this session runs, beside it. @returns its directory */
export async function keepBuild(): Promise<string> {
  const upload = dirname(dirname(process.execPath));
  const build = join(programDirectory, basename(upload));
  if (!existsSync(programDirectory)) {
    const real = join(dirname(await realpath(home)), basename(programDirectory));
    await run('mkdir', '-p', '-m', '755', real);
    if (!existsSync(programDirectory)) await symlink(real, programDirectory);
  }
  // In a sticky directory, another user may have taken the name since the inspection.
  for (const path of [
    programDirectory,
    await readlink(programDirectory).catch(() => programDirectory),
  ])
    if (lstatSync(resolve(dirname(programDirectory), path)).uid !== 0)
      throw new Error(`${path} belongs to another user; remove it`);
  if (existsSync(build)) return build;
  const staging = `${build}.tmp`;
  await run('rm', '-rf', staging);
  await run('cp', '-alT', upload, staging).catch(() => run('cp', '-aT', upload, staging));
  await run('chmod', '-R', 'a+rX,go-w', staging);
  await run('sync', '-f', staging);
  await rename(staging, build);
  await run('sync', programDirectory, dirname(programDirectory));
  return build;
}

/** Deletes those that neither the launcher nor a process uses. */
export async function pruneBuilds(): Promise<void> {
  if (!existsSync(programDirectory)) return;
  const real = await realpath(programDirectory);
  const current = basename(buildOf((await textAt(launcher)) ?? '') ?? '');
  const running = await Promise.all(
    (await processes()).map(({ pid }) => readlink(`/proc/${pid}/exe`).catch(() => '')),
  );
  for (const build of await pathsIn(real)) {
    const isUsed = basename(build) === current || running.includes(`${build}/bin/node`);
    if (isUsed || !/^[0-9a-f]{16}(\.\w+)*$/.test(basename(build))) continue;
    // A kill must not leave half of a build under its name.
    const removed = `${build}.${Date.now()}`;
    await rename(build, removed);
    await run('rm', '-rf', removed);
  }
  if ((await pathsIn(real)).length > 0) return;
  await rmdir(real);
  await rm(programDirectory, { force: true });
}
