/**
 * Consul, Nomad, Vault, Prometheus and Traefik as conda-forge builds them, of pinned versions, in
 * the product's cache. Their licenses allow tests to run them, but they are never committed or
 * shipped.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../worker/dev/product-cache.ts';

const versions = {
  consul: '1.7.3',
  nomad: '1.11.3',
  vault: '2.0.1',
  prometheus: '2.34.0',
  traefik: '3.7.1',
};

type ProgramName = keyof typeof versions;

export function isCondaProgram(name: string): name is ProgramName {
  return name in versions;
}

/** Vault has 400 MB. */
const installMs = 600_000;

/** The program, or null if it is not installed. Its directory holds nothing else. */
export function findCondaProgram(
  name: ProgramName,
  env: NodeJS.ProcessEnv,
  version: string = versions[name],
): string | null {
  const program = join(directoryOf(name, env, version), name);
  return existsSync(program) ? program : null;
}

/** @throws Error if micromamba is missing, or fails */
export async function installCondaProgram(
  name: ProgramName,
  env: NodeJS.ProcessEnv,
  version: string = versions[name],
): Promise<void> {
  if (findCondaProgram(name, env, version) !== null) return;
  const directory = directoryOf(name, env, version);
  await mkdir(directory, { recursive: true });
  const scratch = await mkdtemp(`${directory}-`);
  try {
    const prefix = join(scratch, 'environment');
    const from = ['--override-channels', '--channel', 'conda-forge', '--no-deps'];
    const to = ['--root-prefix', join(scratch, 'root'), '--prefix', prefix];
    const args = ['create', '--yes', '--quiet', ...from, ...to, `${name}=${version}`];
    await promisify(execFile)('micromamba', args, { timeout: installMs, env });
    await rename(join(prefix, 'bin', name), join(directory, name));
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

function directoryOf(name: ProgramName, env: NodeJS.ProcessEnv, version: string): string {
  return join(productCache(env), `${name}-${version}`);
}
