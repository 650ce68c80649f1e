/** Plans the enrollment of a cluster. It changes nothing. */
import { unfrozenBy } from '../../core/migration/inventory-coverage.ts';
import { withCluster } from '../../control/inventory/inventory-changes.ts';
import { checkInventory, type DeclaredCluster } from '../../control/inventory/inventory-file.ts';
import { writtenInventory } from '../../control/inventory/written-inventory.ts';
import { parseLabels } from '../../control/rollouts/rollout-input.ts';
import { assert } from '../../core/errors.ts';
import { unfrozenText } from '../../core/view/freeze-view.ts';
import { launcher } from '../../remote/enrollment.ts';
import { controlPlaneFamilies as families } from '../../storage/families/registry.ts';
import { variableWarnings } from '../../worker/temporal/temporal-variables.ts';
import { packageVersion } from '../package-version.ts';
import { allControlWorkers } from '../../client/temporal/recent-pollers.ts';
import { credentialsNote, insteadOfMigrate, leftNote, weeklyCommand } from './advice.ts';
import { agentTemporal, requireReach } from './agent-temporal.ts';
import { runningRollout, whyAhead } from './control-side.ts';
import { openRuns } from './open-runs.ts';
import { planMachine } from './plan-machine.ts';
import { planRevocations } from './plan-revocations.ts';
import { planSchedules } from './plan-schedules.ts';
import { isSame, refused, storedCluster, type Plan, type Run, type WantedCluster } from './plan.ts';
import { recordAfter, withTrustedKeys } from './replacements.ts';
import { wantedByDiscovery } from './wanted-by-discovery.ts';
import { wantedByInventory } from './wanted-by-inventory.ts';

const unconfirmed = 'it seems to have left, but no majority of the servers confirms that';

export async function planEnrollment(run: Run): Promise<Plan> {
  const { options, cluster, control, digest } = run;
  const before = storedCluster(run);
  const labels = {
    ...before?.labels,
    ...run.declared?.labels,
    ...parseLabels(options.label ?? []),
  };
  const wanted = await wantedCluster(run);
  const { unreached: skipped = [], addresses = {}, mayBeOutdated = false } = wanted;
  const found = wanted.machines.flatMap(({ members }) => members);
  const unlisted = (before?.members ?? []).filter(
    ({ member }) => ![...found, ...skipped].some((one) => one.member === member),
  );
  const [left, doubted] = mayBeOutdated ? [[], unlisted] : [unlisted, []];
  const unreached = [...skipped, ...doubted.map(({ member }) => ({ member, reason: unconfirmed }))];
  // Autopilot removes a server that a rollout has stopped, and adds it again later.
  const isMigrating = left.length > 0 && (await runningRollout(run)) !== null;
  const stored = (before?.members ?? []).filter(
    (one) => isMigrating || !left.some((gone) => gone === one),
  );
  const members = [...new Map([...stored, ...found].map((one) => [one.member, one])).values()];
  const after = { cluster, labels, members };
  requireValid(run, after);

  const connected = await Promise.all(
    wanted.machines.map(async (one) => ({ ...one, temporal: await agentTemporal(options, one) })),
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
  const ahead = installs ? whyAhead(await allControlWorkers(control.client), terms.version) : null;
  if (ahead !== null) throw refused(cluster, ahead);
  // These warnings come first, because they may explain why a machine cannot connect.
  for (const { host, temporal } of connected)
    for (const text of variableWarnings(temporal.variables))
      run.say(`Warning: on ${host}, ${text}`);
  await requireReach(run, connected);

  const {
    schedules,
    isCompacted,
    notes: ofSchedules,
  } = await planSchedules(run, after, wanted.canTransfer);
  const departures = await planDepartures(run, after, wanted);
  const isLive = wanted.machines.some(({ storageHost }) => storageHost !== null);
  const notes = [
    ...credentialsNote(options),
    ...wanted.notes,
    ...left.map((one) => leftNote(cluster, one, isMigrating)),
    ...departures.notes,
    ...unreached.map(
      ({ member, reason }) =>
        `Warning: ${member} ${members.some((one) => one.member === member) ? 'stays in the inventory as it is' : 'gets no agent'}, because it was not reached (${reason}).`,
    ),
    ...ofSchedules,
    ...(await unfrozenNotes(run, after)),
    ...(members.length < 3
      ? ['Warning: a rollout needs three voters, or "smallGroup: true" in its policy.']
      : []),
    ...(machines.some(({ keys }) => keys.length > 0) ? [insteadOfMigrate(run)] : []),
  ];
  const next = isCompacted || isLive || members.length < 3 ? null : weeklyCommand(run, wanted);
  return { ...departures, cluster, machines, before, after, notes, schedules, unreached, next };
}

async function planDepartures(
  run: Run,
  after: DeclaredCluster,
  { identity = null, machines }: WantedCluster,
): Promise<Pick<Plan, 'enrollment' | 'revoked' | 'notes'>> {
  const { cluster, control, enrollment: last = null } = run;
  const { keys, agentsOf } = control;
  const hostsOf = (one: DeclaredCluster | null): string[] => [
    ...new Set(one?.members.map(({ host }) => host)),
  ];
  const enrollment = recordAfter(last, {
    identity,
    before: hostsOf(storedCluster(run)),
    after: hostsOf(after),
    isWhole: machines.length === hostsOf(after).length,
    keys,
    nowMs: Date.now(),
  });
  const { revoked, notes } = await planRevocations(cluster, enrollment.departed, {
    inventory: withCluster(control.inventory, cluster, after),
    agentsOf,
    openRuns: () => openRuns(run),
  });
  if (identity !== null && identity !== last?.identity)
    notes.push(`Later runs recognize ${cluster} by its identity ${identity}.`);
  const isKnown = isSame(
    enrollment,
    last && { ...last, departed: withTrustedKeys(last.departed, keys) },
  );
  return { revoked, notes, ...(!isKnown && { enrollment }) };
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

/**
 * Returns notes on the freezes that the cluster would leave. New labels can take the cluster out of
 * a freeze.
 */
async function unfrozenNotes(run: Run, after: DeclaredCluster): Promise<string[]> {
  const before = storedCluster(run);
  if (before === null) return [];
  const freezes = await run.control.store.freezes.open([after.cluster]);
  return unfrozenBy({ before: [before], after: [after] }, freezes).map(
    (left) => `Warning: the new labels unfreeze ${unfrozenText(left)}`,
  );
}
