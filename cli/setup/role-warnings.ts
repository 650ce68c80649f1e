/** Warnings about files that are valid, but probably not what the operator wants. */
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';

import type { HealthCheck } from '../../client/temporal/health-checks.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import {
  configPath,
  environmentPath,
  keyDir,
  polkitDirectory,
  unitPath,
  type Role,
  type RoleOptions,
} from './role-files.ts';

/**
 * Warns of options that were not applied. An option has no effect on a file that `setup` has kept.
 */
export async function unusedOptions(
  role: Role,
  options: RoleOptions & { readonly root: string },
  kept: readonly string[],
): Promise<HealthCheck[]> {
  const { root, host, listen, postgres, postgresPasswordFile: password, storage = [] } = options;
  const config = configPath(role);
  const given = [
    ['--host', config, host],
    ...storage.map((path) => ['--storage', config, resolve(path)] as const),
    role === 'host'
      ? (['--listen', config, listen?.split(':').at(-1)] as const)
      : (['--listen', unitPath(role), listen] as const),
    ['--postgres', config, postgres],
    ['--postgres-password-file', config, password && resolve(password)],
    ['--address', environmentPath, options.address],
    ['--namespace', environmentPath, options.namespace],
  ] as const;
  const warnings: HealthCheck[] = [];
  for (const [option, path, value] of given) {
    const file = join(root, path);
    if (value === undefined || !kept.includes(file)) continue;
    if ((await readFile(file, 'utf8').catch(() => '')).includes(value)) continue;
    const remedy = 'Edit that file, or delete it and run this command again.';
    warnings.push(warning(option, `not applied, because ${file} exists`, remedy));
  }
  return warnings;
}

/** Paths that the user may use, but the unit's sandbox does not allow. Drop-ins are not read. */
export function sandboxWarnings(
  unit: string,
  { reads, controlDir }: { readonly reads: readonly string[]; readonly controlDir?: string },
): HealthCheck[] {
  const warnings: HealthCheck[] = [];
  const hidden = reads.filter((path) => /^\/(home|root|run\/user)\//.test(path));
  if (/^ProtectHome=true$/m.test(unit) && hidden.length > 0) {
    const remedy = 'Move them out of the home directory, or set ProtectHome=read-only in the unit.';
    warnings.push(warning('ProtectHome', `the unit hides ${hidden.join(', ')}`, remedy));
  }
  const writable = [...unit.matchAll(/^(?:StateDirectory|ReadWritePaths)=(.*)$/gm)]
    .flatMap(([, paths = '']) => paths.match(/\S+/g) ?? [])
    .map((path) => resolve('/var/lib', path.replace(/^[-+]+/, '')));
  const isWritable = writable.some((path) => `${controlDir}/`.startsWith(`${path}/`));
  if (/^ProtectSystem=strict$/m.test(unit) && controlDir !== undefined && !isWritable) {
    const remedy = `Add ReadWritePaths=${controlDir} to the unit.`;
    warnings.push(warning('ProtectSystem', `the unit makes ${controlDir} read-only`, remedy));
  }
  return warnings;
}

/**
 * Finds the warnings about an agent's configuration. An invalid configuration is a failed check,
 * and has no warnings.
 */
export async function agentWarnings(root: string): Promise<HealthCheck[]> {
  const config = await readAgentConfig(join(root, configPath('agent'))).catch(() => null);
  if (config === null) return [];
  const warnings: HealthCheck[] = [];
  if (config.signing === undefined) {
    const measured = 'this machine has no keys, so its agent takes no new migration';
    const remedy = `Run "quorumshift key enroll ${config.host} --out <dir>" on the control machine, and move that directory to ${keyDir}. Or add --no-signing, which lets anyone who can write to the Temporal namespace stop nodes and delete their storage.`;
    warnings.push({ check: 'signed orders', ok: false, status: 'failed', measured, remedy });
  } else if (existsSync(join(root, keyDir, 'trusted-keys')) && !config.signing.enforce) {
    const remedy = 'Run this command again with --signing.';
    warnings.push(warning('signed orders', 'not required, although this machine has keys', remedy));
  }
  const unit = await readFile(join(root, unitPath('agent')), 'utf8').catch(() => '');
  const replaces = [config, ...Object.values(config.replicas)].some(
    ({ hooks }) => hooks && hooks.replace !== 'none',
  );
  if (replaces && /^ProtectSystem=(true|yes|full|strict)$/m.test(unit)) {
    const remedy = 'Remove that line from the unit, unless the program is elsewhere.';
    warnings.push(warning('ProtectSystem', 'the "replace" hook cannot write to /usr', remedy));
  }
  const rules = await readdir(join(root, polkitDirectory)).catch((): string[] => []);
  const hasPolkit = ['usr/lib/polkit-1', 'usr/libexec', 'usr/libexec/polkit-1'].some((at) =>
    existsSync(join(root, at, 'polkitd')),
  );
  if (rules.some((name) => name.includes('quorumshift')) && !hasPolkit) {
    const remedy = 'Install polkit 0.106 or later, or run the agent as root.';
    warnings.push(warning('polkit', 'it is missing, so the agent cannot stop its server', remedy));
  }
  return warnings;
}

function warning(check: string, measured: string, remedy: string): HealthCheck {
  return { check, ok: true, status: 'warning', measured, remedy };
}
