/**
 * The workflow code as one script. `npm run build` prebuilds it (scripts/bundle.mjs), which saves
 * each control worker 1.5 to 3 s. A bundle that was built from other code is not used.
 */
import { createHash } from 'node:crypto';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { bundleWorkflowCode } from '@temporalio/worker';

import { processLog } from '../process-log.ts';
import { sdkLogger } from '../temporal/temporal-runtime.ts';

const program = fileURLToPath(new URL('../../', import.meta.url));
const file = join(program, 'workflow-bundle.json');

/** All sources of the bundle, besides the SDK (test/tidy/import-directions.test.ts). */
const folders = ['core', 'workflows'];

interface Bundle {
  readonly code: string;
  /** The SHA-256 of the bundle's sources. */
  readonly madeOf: string;
}

/** The bundle of exactly this program, either prebuilt or built now. */
export async function workflowBundle(): Promise<{ readonly code: string }> {
  return (await madeBefore(await sourceDigest())) ?? { code: await bundle() };
}

/** Builds the bundle, unless the existing one matches this program. */
export async function writeWorkflowBundle(): Promise<void> {
  const madeOf = await sourceDigest();
  if ((await madeBefore(madeOf)) !== null) return;
  await writeFile(file, JSON.stringify({ madeOf, code: await bundle() } satisfies Bundle));
}

async function madeBefore(madeOf: string): Promise<Bundle | null> {
  try {
    const made = JSON.parse(await readFile(file, 'utf8')) as Bundle;
    return made.madeOf === madeOf ? made : null;
  } catch {
    // The bundle is missing or incomplete.
    return null;
  }
}

async function bundle(): Promise<string> {
  const workflowsPath = join(program, 'workflows', 'index.js');
  const preloadModules = [join(program, 'workflows', 'shared', 'no-promise-stacks.js')];
  const logger = sdkLogger(processLog('build', 'text'));
  const options = { workflowsPath, preloadModules, logger };
  return (await bundleWorkflowCode(options)).code;
}

async function sourceDigest(): Promise<string> {
  const hash = createHash('sha256');
  const manifest = createRequire(import.meta.url).resolve('@temporalio/workflow/package.json');
  hash.update(await readFile(manifest));
  for (const folder of folders) {
    const names = await readdir(join(program, folder), { recursive: true });
    for (const name of names.filter((one) => one.endsWith('.js')).toSorted()) {
      const code = await readFile(join(program, folder, name));
      hash.update(`${folder}/${name} ${code.length}\n`).update(code);
    }
  }
  return hash.digest('hex');
}
