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

/** The runs of {@link recordSigned}, by the names of their histories. */
export const signedRuns = {
  'signed-fleet': 'fleet/f',
  'signed-cluster': 'cluster/a',
  'signed-replica': 'replica/b/n2',
};

/** A fleet in two stages, and a migration that is refused a request and then fails its probes. */
export async function recordSigned(fleet: FleetEnvironment): Promise<void> {
  const files = await fleet.files({ shape: 'staged', finalize: 'per-wave' });
  await signedCli(fleet, 'fleet', 'start', 'f', '--clusters', 'a', ...files);
  const replica = { cluster: 'b', member: 'n2' };
  const sides = ['--source', fleet.sources('b')[1] ?? '', '--target', fleet.target('b', 'n2')];
  const probes = ['--probe-every', '2s', '--probe-failures', '1'];
  await signedCli(fleet, 'start', 'b/n2', '--host', 'm1', ...sides, ...probes);
  await fleet.untilReplica(replica, 'it soaks', ({ phase }) => phase === 'soak');
  await fleet.migrations.finalize(replica);
  await fleet.untilReplica(replica, 'it is refused', ({ waiting }) => waiting?.kind === 'failed');
  await fleet.breakProbe('b');
  await fleet.migrations.resume(replica);
  await fleet.untilReplica(replica, 'it rolls back', ({ view }) => view?.rollingBack === true);
  await fleet.mend('b');
  expect(await fleet.migrations.result(replica)).toMatchObject({ outcome: 'rolled-back' });
  expect(await fleet.outcome('f')).toBe('finalized');
}
