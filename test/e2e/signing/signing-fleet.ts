/** Sets a fleet up as docs/operate/security.md says. */
import { readFile, writeFile } from 'node:fs/promises';

import { expect } from 'vitest';

import { runCli } from '../../cli/run-cli.ts';
import type { FleetEnvironment } from '../fleet/fleet-environment.ts';

/** Runs a command of an operator who has the key. */
export async function signedCli(fleet: FleetEnvironment, ...args: string[]): Promise<string> {
  const env = { ...fleet.env, QUORUMSHIFT_KEY_DIR: fleet.path('keys') };
  const { code, stdout, stderr } = await runCli(args, { env });
  expect(code, `${stderr}${stdout.toString()}`).toBe(0);
  return stdout.toString();
}

/** Before the processes start. */
export async function enforceSigning(fleet: FleetEnvironment): Promise<void> {
  await signedCli(fleet, 'key', 'create', 'api');
  await configure(fleet.path('control.json'), { keyDir: fleet.path('keys') });
  for (const host of fleet.machines) {
    const keyDir = fleet.path(`${host}-keys`);
    await signedCli(fleet, 'key', 'enroll', host, '--out', keyDir);
    await configure(fleet.path(`${host}.json`), { signing: { keyDir, enforce: true } });
  }
}

export async function configure(file: string, settings: object, to = file): Promise<void> {
  const present: object = JSON.parse(await readFile(file, 'utf8'));
  await writeFile(to, JSON.stringify({ ...present, ...settings }));
}
