/** Brings what the storage host knows about a replica's writes into its migration's status. */
import { replicaText } from '../../../core/ids.ts';
import { slowMirrorRemedy, writesCheck } from '../../../core/migration/live-remedies.ts';
import { commonFactsOf, type StepFacts } from '../../../core/migration/step-facts.ts';
import type { Pauses, ReplicaStatus } from '../../../host/proto/gen/storage_host_admin.ts';
import type { Migration } from '../../../storage/binding/migration/copies.ts';
import type { AgentContext } from '../../agent-context.ts';
import type { Finding, SoakAnswer } from '../../contract.ts';
import type { Warning } from '../../preflight/findings.ts';
import type { StepBody } from '../../step-runner/step.ts';
import { fullTarget } from './full-target.ts';
import { hostStatus, sharedStatus, type StatusSource } from './storage-host-calls.ts';

type PauseCounter = Pick<StepFacts['mirror'], 'hostSince' | 'hostHeldMs'>;

/**
 * Adds to a step's result how long writers were held since the previous result, so that failed
 * attempts count too. A validation also warns of a slow mirror, because no probe runs before the
 * cutover.
 */
export function reportingPauses(body: StepBody): StepBody {
  return async (step) => {
    const { migration } = step.guard;
    const recorded = migration.results.map(commonFactsOf).findLast(({ hostSince }) => hostSince);
    const before = recorded ?? counterOf((await statusOf(step.context, migration))?.pauses);
    const ending = await body(step);
    const status = await statusOf(step.context, migration);
    const { hostSince, hostHeldMs = 0 } = counterOf(status?.pauses);
    if (hostSince === undefined) return ending;
    const heldMs = hostHeldMs - (before.hostSince === hostSince ? (before.hostHeldMs ?? 0) : 0);
    const slow = step.phase === 'validate' ? slowMirrorOf(status) : null;
    const alarms = alarmLines(status).join('\n');
    const facts = {
      heldMs,
      hostSince,
      hostHeldMs,
      ...(alarms !== '' && { alarms }),
      ...(slow && { warning: `before the cutover, ${slow.warning} (${slow.remedy})` }),
    } satisfies StepFacts['mirror'];
    return { ...ending, info: { ...facts, ...ending.info } };
  };
}

/** Reports a full target or a slow mirror in the soak of a live replica. It fails no probe. */
export async function writesOf(
  context: AgentContext,
  migration: Migration,
  ask: StatusSource = sharedStatus(context, migration.input.replica),
): Promise<Pick<SoakAnswer, 'writes'>> {
  if (migration.mode !== 'live') return {};
  const status = await ask().catch(() => null);
  const disk = await fullTarget(context, migration, { status: ask });
  if (disk === null) {
    const slow = slowMirrorOf(status);
    return slow === null ? {} : { writes: findingOf(slow) };
  }
  const warning = `the node cannot write, because the disk of ${disk.path} is full`;
  const rollback = `return to the source with "quorumshift rollback ${replicaText(migration.input.replica)}", or `;
  const canRollBack = !disk.hasSource && status?.stage === 'dual';
  const remedy = `${canRollBack ? rollback : ''}free some space there`;
  const code = canRollBack ? 'replica.disk-full' : 'disk.full';
  return { writes: { ...findingOf({ warning, remedy }), code } };
}

/** Asks for the storage host's alarms. The result is empty if it does not answer. */
export async function alarmsOf(ask: StatusSource): Promise<Pick<SoakAnswer, 'alarms'>> {
  const status = await ask().catch(() => null);
  return status === null ? {} : { alarms: alarmLines(status) };
}

function alarmLines(status: ReplicaStatus | null): string[] {
  return (status?.alarms ?? []).map((alarm) => alarm.replaceAll('\n', ' ').slice(0, 500));
}

function findingOf({ warning: measured, remedy }: Warning): Finding {
  return {
    check: writesCheck,
    ok: true,
    status: 'warning',
    measured,
    limit: 'both sides take writes promptly',
    remedy,
  };
}

function slowMirrorOf(status: ReplicaStatus | null): Warning | null {
  if (status?.slowMirror === undefined) return null;
  const { replica, slowMirror: warning, mirrorWasPrimary: wasPrimary } = status;
  return { warning, remedy: slowMirrorRemedy(replica, { wasPrimary, isByHand: false }) };
}

/**
 * Asks for the replica's status. Null if the storage host does not answer, which the steps report
 * themselves.
 */
function statusOf(context: AgentContext, { input }: Migration): Promise<ReplicaStatus | null> {
  return hostStatus(context, input.replica).catch(() => null);
}

function counterOf(pauses: Pauses | undefined): PauseCounter {
  if (pauses === undefined) return {};
  const hostHeldMs = pauses.totals.reduce((sum, { totalMs }) => sum + totalMs, 0);
  return { hostSince: pauses.since, hostHeldMs };
}
