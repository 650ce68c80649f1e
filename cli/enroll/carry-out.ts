/**
 * Carries out a confirmed plan, one machine at a time. The run ends at the first machine that
 * fails, and skips a machine that is only busy.
 */
import { followInventory } from '../../client/schedules/follow-inventory.ts';
import { HealthChecks, type HealthCheck } from '../../client/temporal/health-checks.ts';
import { MachineClient } from '../../client/temporal/machine-client.ts';
import type { DepartedMachine } from '../../control/inventory/enrollment-record.ts';
import { moduleSchemes } from '../../control/inventory/module-schemes.ts';
import { appendKeys, readTrustedKeys } from '../../control/signing/key-directory.ts';
import { fail, hasCode, messageOf, QuorumshiftError } from '../../core/errors.ts';
import { oneLine } from '../../core/text/one-line.ts';
import { identity } from '../connection/identity.ts';
import { audited } from '../options/audited.ts';
import { packageVersion } from '../package-version.ts';
import { whyNoAnswer } from './agent-answer.ts';
import { openRuns } from './open-runs.ts';
import { requireNoMigration } from './plan-removal.ts';
import { planRevocations } from './plan-revocations.ts';
import { actionsText } from './plan-text.ts';
import {
  changesMachine,
  isSame,
  refused,
  type Linked,
  type MachinePlan,
  type Plan,
  type Postponed,
  type Run,
} from './plan.ts';

/** Longer than the control plane takes to report that an agent is silent. */
const askMs = 30_000;

/**
 * Applies the plan to the machines, the inventory and the schedules. The inventory has a cluster
 * only while its machines have their agents (ENROLL-1).
 * @returns the machines that were busy, whether during the planning or afterwards
 */
export async function carryOut(
  run: Run,
  { cluster: name, machines, before, after, schedules = [], enrollment, revoked = [] }: Plan,
): Promise<Postponed[]> {
  const postponed: Postponed[] = [];
  const { store } = run.control;
  const { remove = false } = run.options;
  const changed = new Set<string>();
  const storeCluster = async (): Promise<void> => {
    if (!isSame(before, after) || enrollment !== undefined) {
      await store.inventories.replaceCluster({ name, before, after, enrollment, by: identity() });
      changed.add('the inventory');
    } else if (schedules.length === 0) return;
    const followed = await followInventory({ ...run.control, identity: identity() });
    for (const { schedule, problem } of followed) {
      if (problem === null) changed.add(`the schedule ${schedule}`);
      // The operator has confirmed the problems that the plan showed.
      else if (!schedules.some((one) => one.schedule === schedule && one.problem !== null))
        throw refused(`the schedule ${schedule}`, problem);
    }
  };
  const reason = [
    ...machines.map((one) => `${one.host}: ${actionsText(one)}`),
    ...revoked.map(({ host }) => `${host}: revoke its key`),
  ].join('; ');
  await audited(
    store,
    { action: remove ? 'cluster.remove' : 'cluster.enroll', name, reason },
    async () => {
      if (remove) {
        // Check again, because the confirmation prompt may have been open for hours.
        await requireNoMigration(run);
        await storeCluster();
      }
      for (const { link, host, renewed } of machines.filter((one) => one.renewed.length > 0)) {
        changed.add(host);
        await link.call('replaceFiles', renewed);
        run.say(`${host}: replaced its credentials`);
      }
      for (const machine of machines) {
        const busy = machine.postponed ?? (await changeMachine(run, machine, changed));
        if (busy === null) continue;
        if (machine.mayWait !== true)
          throw refused(machine.link.name, `${busy}, so its agent stays as it is for now`);
        postponed.push({ host: machine.host, reason: busy });
      }
      if (!remove) await storeCluster();
      if (revoked.length > 0) await revoke(run, revoked);
    },
  ).catch((error: unknown) => {
    throw failureAfter([...changed], error);
  });
  return postponed;
}

/**
 * Revokes the keys of departed machines. It checks them again, because a revocation is final, and
 * the plan may be hours old.
 */
async function revoke(run: Run, planned: readonly DepartedMachine[]): Promise<void> {
  const { store, agentsOf, keyDir } = run.control;
  const { inventory } = (await store.inventories.current()) ?? run.control;
  const users = { inventory, agentsOf, openRuns: () => openRuns(run) };
  const { revoked } = await planRevocations(run.cluster, planned, users);
  const kept = planned.find((one) => !revoked.includes(one));
  if (kept !== undefined)
    throw refused(kept.host, 'it may be in use again since the plan, so no key was revoked');
  await appendKeys(
    keyDir,
    revoked.flatMap(({ host: name, keys }) =>
      keys.map((key) => ({ role: 'machine' as const, name, key, isRevoked: true })),
    ),
  );
}

/**
 * Turns a failure after a change into `enroll.incomplete`, because a refusal's exit code would say
 * that nothing was changed.
 */
export function failureAfter(changed: readonly string[], cause: unknown): unknown {
  if (changed.length === 0) return cause;
  const {
    machine,
    subject = machine,
    reason,
  } = cause instanceof QuorumshiftError ? cause.details : {};
  const why = subject && reason ? `${subject}: ${reason}` : messageOf(cause);
  return fail('enroll.incomplete', { changed: changed.join(', '), reason: why }, { cause });
}

/**
 * Applies one machine's plan, and waits for its agent.
 * @param changed collects the names of what may have changed
 * @returns why the machine's agent must not change now; null if the plan was applied
 */
async function changeMachine(
  run: Run,
  machine: Linked<MachinePlan>,
  changed: Set<string>,
): Promise<string | null> {
  const { link, host, change, keys } = machine;
  const { keyDir } = run.control;
  // Record revocations first, because a later run could not tell which key a machine had before its
  // files changed.
  await appendKeys(
    keyDir,
    keys.filter(({ isRevoked }) => isRevoked),
  );
  if (keys.some(({ isRevoked }) => isRevoked)) changed.add('the trusted keys');
  if (changesMachine(change)) {
    run.say(`${host}: ${actionsText(machine)}`);
    const busy = await link.call('applyChange', change).catch((error: unknown) => {
      const isUndone =
        hasCode(error, 'migrate.refused') && error.details['machineCode'] !== 'enroll.incomplete';
      if (!isUndone) changed.add(host);
      throw error;
    });
    if (busy !== null) return busy;
    changed.add(host);
  }
  if (change.removed === null || change.agent === 'restart') await requireAnswer(run, machine);
  await link.call('settleChange', change);
  await appendKeys(
    keyDir,
    keys.filter(({ isRevoked }) => !isRevoked),
  );
  if (keys.length > 0) changed.add('the trusted keys');
  return null;
}

/** Waits for the machine's agent to answer, and undoes the change and throws if it does not. */
async function requireAnswer(
  { control: { client }, say }: Run,
  { link, host }: Linked<MachinePlan>,
): Promise<void> {
  const problem = await whyNoAnswer({
    answers: () =>
      client.withDeadline(Date.now() + askMs, async () => {
        const [asked] = await new MachineClient(client).machines([host]);
        return asked?.answer != null;
      }),
    isRunning: async () => (await link.call('agentState')).isRunning,
    say: (line) => say(`${host}: ${line}`),
  });
  if (problem === null) return;
  const { log } = await link.call('agentState');
  await link.call('undoChange');
  const lines = log.split('\n').map((line) => `\n  ${oneLine(line)}`);
  throw refused(
    link.name,
    `its agent ${problem}, so its program and configuration are as before. Its log ends with:${lines.join('')}`,
  );
}

/**
 * Runs the checks of `doctor` for the enrolled machines. Migrations need no search attributes, so
 * those are only a warning. A postponed machine's release is expected to differ.
 */
export async function checkEnrolled(
  { control: { client, keyDir } }: Run,
  { after, unreached = [] }: Plan,
  postponed: readonly Postponed[],
): Promise<HealthCheck[]> {
  const needed = moduleSchemes(after === null ? [] : [after]);
  const reached = (after?.members ?? []).filter(
    ({ member }) => !unreached.some((one) => one.member === member),
  );
  const machines = reached.map(({ host, agentId }) => ({
    host,
    agentId,
    schemes: [...(needed.get(host) ?? [])],
  }));
  const doctor = new HealthChecks({
    client,
    version: packageVersion(),
    keys: await readTrustedKeys(keyDir),
  });
  const checks = (await doctor.run(machines)).filter(
    ({ check }) => !postponed.some(({ host }) => check === `release of ${host}`),
  );
  return checks.map((one) =>
    !one.ok && one.id === 'search-attributes' ? { ...one, ok: true, status: 'warning' } : one,
  );
}

/** A failed check for each agent that could not stop or probe its server. */
export async function checkHooks({ cluster, machines }: Plan): Promise<HealthCheck[]> {
  const checks = machines.map(async ({ link, host }) =>
    (await link.call('hookProblems', cluster)).map((measured) => ({
      check: `hooks of ${host}`,
      ok: false,
      status: 'failed' as const,
      measured: oneLine(measured),
      remedy:
        'Correct that on the machine. If the agent lacks a permission, enroll again with --user root.',
    })),
  );
  return (await Promise.all(checks)).flat();
}
