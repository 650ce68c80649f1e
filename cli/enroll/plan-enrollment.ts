/** Plans the enrollment of a cluster. It changes nothing. */
import { withCluster } from '../../control/inventory/inventory-changes.ts';
import { checkInventory, type DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { writtenInventory } from '../../control/inventory/written-inventory.ts';
import { parseLabels } from '../../control/rollouts/rollout-input.ts';
import { assert } from '../../core/errors.ts';
import { launcher } from '../../remote/enrollment.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { variableWarnings } from '../../worker/temporal/temporal-variables.ts';
import { sshHostOf } from '../migrate/options.ts';
import { packageVersion } from '../package-version.ts';
import { credentialsNote, insteadOfMigrate, leftNote, weeklyCommand } from './advice.ts';
import { agentTemporal, requireReach } from './agent-temporal.ts';
import { controlWorkers, runningRollout, whyAhead } from './control-side.ts';
import { planMachine } from './plan-machine.ts';
import { planSchedules } from './plan-schedules.ts';
import { refused, storedCluster, type Plan, type Run, type WantedCluster } from './plan.ts';
import { wantedByDiscovery } from './wanted-by-discovery.ts';
import { wantedByInventory } from './wanted-by-inventory.ts';

export async function planEnrollment(run: Run): Promise<Plan> {
  const { options, cluster, control, digest } = run;
  const before = storedCluster(run);
  const labels = {
    ...before?.labels,
    ...run.declared?.labels,
    ...parseLabels(options.label ?? []),
  };
  const wanted = await wantedCluster(run);
  const found = wanted.machines.flatMap(({ members }) => members);
  const left = (before?.members ?? []).filter(
    ({ member }) => !found.some((one) => one.member === member),
  );
  // Autopilot removes a server that a rollout has stopped, and adds it again later.
  const isMigrating = left.length > 0 && (await runningRollout(run)) !== null;
  const stored = (before?.members ?? []).filter((one) => isMigrating || !left.includes(one));
  const members = [...new Map([...stored, ...found].map((one) => [one.member, one])).values()];
  const after = { cluster, labels, members };
  requireValid(run, after);

  const connected = await Promise.all(
    wanted.machines.map(async (one) => ({ ...one, temporal: await agentTemporal(options, one) })),
  );
  const addresses = Object.fromEntries(
    [...run.machines.links].map(([name, link]) => [name, sshHostOf(link.name)]),
  );
  const terms = {
    cluster,
    options,
    addresses,
    keys: control.keys,
    digest,
    version: packageVersion(),
  };
  const machines = connected.map((one) => ({
    ...planMachine(one, { ...terms, temporal: one.temporal }),
    link: one.link,
  }));
  const installs = machines.some(({ change }) =>
    change.files.some(({ path }) => path === launcher),
  );
  const ahead = installs ? whyAhead(await controlWorkers(control), terms.version) : null;
  if (ahead !== null) throw refused(cluster, ahead);
  // These come first, because they may explain why a machine cannot connect.
  for (const { host, temporal } of connected)
    for (const text of variableWarnings(temporal.variables))
      run.say(`Warning: on ${host}, ${text}`);
  await requireReach(run, connected);

  const {
    schedules,
    isCompacted,
    notes: ofSchedules,
  } = await planSchedules(run, after, wanted.canTransfer);
  const isLive = wanted.machines.some(({ storageHost }) => storageHost !== null);
  const notes = [
    ...credentialsNote(options),
    ...wanted.notes,
    ...left.map((one) => leftNote(cluster, one, isMigrating)),
    ...ofSchedules,
    ...(members.length < 3
      ? ['Warning: a rollout needs three voters, or "smallGroup: true" in its policy.']
      : []),
    ...(machines.some(({ keys }) => keys.length > 0) ? [insteadOfMigrate(run)] : []),
  ];
  const next = isCompacted || isLive || members.length < 3 ? null : weeklyCommand(run, wanted);
  return { cluster, machines, before, after, notes, schedules, next };
}

function wantedCluster(run: Run): Promise<WantedCluster> {
  if (run.declared !== null) return wantedByInventory(run, run.declared);
  assert(run.options.program !== undefined, 'a cluster has a program or an inventory');
  return wantedByDiscovery(run, run.options.program);
}

/**
 * Validates the inventory as it would be with this cluster. That also finds a server that is
 * enrolled already, as a member of another cluster.
 */
function requireValid({ control, cluster }: Run, after: DeclaredCluster): void {
  const whole = writtenInventory(withCluster(control.inventory, cluster, after));
  const checked = checkInventory(families, JSON.stringify(whole));
  if (checked.ok) return;
  const problems = checked.problems.map(({ path, message }) => `\n  ${path.join('.')}: ${message}`);
  throw refused(
    cluster,
    `the inventory would be invalid. If these servers are enrolled already, give that name with --cluster.${problems.join('')}`,
  );
}
