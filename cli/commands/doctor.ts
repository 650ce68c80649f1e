/** `quorumshift doctor`: checks the prerequisites of a rollout, and suggests remedies. */
import {
  storedInventory,
  withControlStore,
  type ControlStoreOptions,
} from '../options/control-store-options.ts';
import { HealthChecks, type ExpectedMachine } from '../../client/temporal/health-checks.ts';
import { readInventory } from '../../control/inventory/inventory-file.ts';
import { moduleSchemes } from '../../control/inventory/module-schemes.ts';
import { readTrustedKeys } from '../../control/signing/key-directory.ts';
import { exitCodes } from '../../core/error-registry.ts';
import { fail } from '../../core/errors.ts';
import { controlPlaneFamilies } from '../../storage/families/registry.ts';
import { devBeside } from '../../worker/dev/dev-discovery.ts';
import { clustersWithTargets } from '../options/rollout-input.ts';
import { withTemporal, type TemporalOptions } from '../options/temporal-options.ts';
import { packageVersion } from '../package-version.ts';
import { checkText } from '../text/check-text.ts';
import { print, type OutputFormat } from '../text/output.ts';
import { forOutput } from '../watch/fit-lines.ts';
import { fleetChecks } from '../../client/health/fleet-doctor.ts';
import { isUnchecked } from '../../core/migration/warnings.ts';

interface DoctorOptions extends TemporalOptions, ControlStoreOptions {
  readonly stored?: boolean;
  readonly inventory?: string;
  readonly policy?: string;
  readonly host?: string;
  readonly keyDir?: string;
  readonly output: OutputFormat;
}

export async function doctor(options: DoctorOptions): Promise<void> {
  const machines = await machinesOf(options);
  const keys = options.keyDir ? await readTrustedKeys(options.keyDir) : null;
  const checks = await withTemporal(options, async ({ client }) => {
    const found = await new HealthChecks({ client, version: packageVersion(), keys }).run(machines);
    const made = found.map((one) => ({ ...one, ok: one.ok && !isUnchecked(one) }));
    const workers = made.filter(({ id }) => id === 'control-workers');
    if (options.stored !== true || workers.length === 0 || workers.some(({ ok }) => !ok))
      return made;
    const ofFleet = await withControlStore(options, { create: false }, (store) =>
      fleetChecks(client, store),
    );
    return [...made, ...ofFleet];
  });
  const ok = checks.every((check) => check.ok);
  print(options.output, { t: 'doctor', ok, checks }, () =>
    forOutput(checks.map(checkText).join('\n')),
  );
  if (!ok) process.exitCode = exitCodes.needsOperator;
}

/**
 * Lists the machines to check. If no machine is named, uses the machine of the local `dev` process.
 */
async function machinesOf(options: DoctorOptions): Promise<ExpectedMachine[]> {
  const { inventory, stored = false, policy, address } = options;
  const hasInventory = stored || inventory !== undefined;
  const host = options.host ?? (hasInventory ? undefined : devBeside(address)?.host);
  const named = (host?.split(',') ?? []).map((name) => ({ host: name, agentId: null }));
  if (!hasInventory) {
    if (policy === undefined) return named;
    throw fail('usage.invalid', { reason: '--policy requires --inventory' });
  }
  const declared = await (inventory === undefined
    ? storedInventory(options)
    : readInventory(controlPlaneFamilies, inventory));
  const needed = moduleSchemes(await clustersWithTargets(declared, policy));
  const all = declared.clusters
    .flatMap(({ members }) => members)
    .map((member) => ({
      host: member.host,
      agentId: member.agentId,
      schemes: [...(needed.get(member.host) ?? [])],
    }));
  return [...new Map([...named, ...all].map((machine) => [machine.host, machine])).values()];
}
