/**
 * Python programs of pinned versions in the product’s cache: Schemathesis, which makes requests
 * from the OpenAPI document, and two client generators. `npm test` installs them; plain vitest uses
 * what is there.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

import { productCache } from '../../worker/dev/product-cache.ts';

const requirementFiles = {
  schemathesis: 'test/api/schemathesis-requirements.txt',
  'openapi-generator-cli': 'test/api/generated-clients/requirements.txt',
} as const;

type PythonProgram = keyof typeof requirementFiles;

export function isPythonProgram(name: string): name is PythonProgram {
  return name in requirementFiles;
}

/** A package index that has not sent it all by then is passed over. */
const installMs = 180_000;

/** The program, or null where it is not installed. */
export function findPythonProgram(name: PythonProgram, env: NodeJS.ProcessEnv): string | null {
  const { ready, program } = placeOf(name, env);
  return existsSync(ready) ? program : null;
}

/**
 * Installs the program in a virtual environment unless it is already there, and returns its path.
 * @throws Error saying what is missing
 */
export async function installPythonProgram(
  name: PythonProgram,
  env: NodeJS.ProcessEnv,
): Promise<string> {
  const { directory, ready, program, requirements } = placeOf(name, env);
  if (existsSync(ready)) return program;
  await rm(directory, { recursive: true, force: true });
  await mkdir(dirname(directory), { recursive: true });
  const run = promisify(execFile);
  await run('python3', ['-m', 'venv', directory], { timeout: installMs });
  const pip = join(directory, 'bin', 'pip');
  const wanted = ['--quiet', '--no-input', '--requirement', requirements];
  await run(pip, ['install', '--disable-pip-version-check', ...wanted], { timeout: installMs });
  // Last: an installation that was interrupted has none.
  await writeFile(ready, '');
  return program;
}

/** Returns the paths of the program's installation. Each set of versions has its own directory. */
function placeOf(name: PythonProgram, env: NodeJS.ProcessEnv) {
  const requirements = resolve(requirementFiles[name]);
  const digest = createHash('sha256').update(readFileSync(requirements)).digest('hex');
  const directory = join(productCache(env), `${name}-${digest.slice(0, 8)}`);
  return {
    directory,
    ready: join(directory, 'installed'),
    program: join(directory, 'bin', name),
    requirements,
  };
}
