/** The units of the agent and the storage host. */
import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';

import { readUnits } from '../../../activities/server/systemd.ts';
import { configPath, unitName, unitPath, type Role } from '../../../core/installed-paths.ts';
import { adminSocketOf, hostConfigSchema } from '../../../schemas/host-config.ts';
import { readConfiguration } from '../../../schemas/parsing/configuration-file.ts';
import { launcher, type Service } from '../../enrollment.ts';
import { run } from '../../../install/change-files.ts';

const hostStartMs = 60_000;

export const systemctl = (verb: string, role: Role): Promise<string> =>
  run('systemctl', verb, unitName(role));

export const reloadUnits = (): Promise<string> => run('systemctl', 'daemon-reload');

/** As systemd has it, with its drop-ins. Null if there is no such unit. */
export async function serviceOf(role: Role): Promise<Service | null> {
  const [unit] = await readUnits([unitName(role)]);
  if (unit === undefined || unit.value('LoadState') === 'not-found') return null;
  // A removal was interrupted before systemd had read its files again.
  if (unit.value('FragmentPath') === unitPath(role) && !existsSync(unitPath(role))) return null;
  const [command] = unit.commands('ExecStart');
  const config = /--config[ =](\S+)/.exec(command?.line ?? '')?.[1] ?? configPath(role);
  if (
    command === undefined ||
    unit.value('FragmentPath') !== unitPath(role) ||
    config !== configPath(role)
  ) {
    throw new Error(
      `${unit.name} is masked, or is not ${unitPath(role)} with ${configPath(role)}; change that, or add the cluster by hand`,
    );
  }
  return {
    user: unit.value('User') || 'root',
    isActive: unit.value('ActiveState') === 'active',
    isEnabled: unit.value('UnitFileState') === 'enabled',
    isOurs: command.path === launcher,
  };
}

export async function stateOf(role: Role): Promise<{ isRunning: boolean; log: string }> {
  const isRunning = (await serviceOf(role))?.isActive === true;
  const last = ['-qu', unitName(role), '-n', '8', '-o', 'cat'];
  return { isRunning, log: await run('journalctl', ...last).catch(() => '') };
}

/** Null if the storage host does not answer. */
export async function hostedReplicas(): Promise<number | null> {
  const { AdminClient } = await import('../../../host/protocol/admin-client.ts');
  try {
    const socket = adminSocketOf(await readConfiguration(configPath('host'), hostConfigSchema));
    return (await AdminClient.use({ socket }, (client) => client.list())).length;
  } catch {
    return null;
  }
}

/** It is enabled last, which tells a later run that nothing is left to do. */
export async function startStorageHost(): Promise<void> {
  await systemctl('start', 'host');
  const untilMs = performance.now() + hostStartMs;
  for (; (await hostedReplicas()) === null; await delay(250)) {
    const { isRunning, log } = await stateOf('host');
    if (!isRunning || performance.now() > untilMs)
      throw new Error(`its storage host does not answer:\n${log}`);
  }
  await systemctl('enable', 'host');
}

/** Versions up to 0.105 ignore rules in JavaScript. Those after 0.120 have no leading zero. */
export async function hasPolkit(): Promise<boolean> {
  const version = await run('pkaction', '--version').catch(() => '');
  const [unit] = await readUnits(['polkit.service']);
  return unit?.value('LoadState') !== 'masked' && Number(/\d+$/.exec(version)?.[0]) > 105;
}
