/**
 * The pauses and stops that no workflow took when they were requested (OPS-20). Each is a line of
 * the audit log, and run-past.ts has the table of their states.
 */
import { runIdOf } from '../../core/ids.ts';
import { isInherited, keepActions, type KeptHold } from '../../core/migration/holds.ts';
import type { AuditLine } from '../audit/audit-chain.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { RunName } from './kept-run-table.ts';
import { keepsHold, keptHoldsIn, pastActions, type StandingKeptHold } from './run-past.ts';

type Audited = Pick<ControlStore, 'audit'>;

export interface KeepRequest extends RunName {
  readonly hold: Omit<KeptHold, 'atMs'>;
}

export interface KeepAnswer {
  /** Null if this operation has been lifted already, or the run has ended. */
  readonly hold: KeptHold | null;
}

export { keepActions, type StandingKeptHold };

/** Durably keeps the hold, once for each operation. */
export async function keepHold(store: Audited, request: KeepRequest): Promise<KeepAnswer> {
  const { subject, hold } = request;
  const { kind, by, reason, operationId } = hold;
  const id = `${subject}/${runIdOf(request)}/kept/${operationId}`;
  await store.audit.append({ id, by, action: keepActions[kind], subject, reason, digests: [] });
  const standing = await readKeptHolds(store, request);
  return { hold: standing.find((one) => one.hold.operationId === operationId)?.hold ?? null };
}

export async function readKeptHolds(store: Audited, run: RunName): Promise<StandingKeptHold[]> {
  return keptHoldsIn(await linesOf(store, run), run);
}

/** The run of a line that keeps a hold. */
export function runOfLine({ id, subject }: Pick<AuditLine, 'id' | 'subject'>): RunName {
  return { subject, id: id.slice(subject.length + 1).split('/')[0] ?? '' };
}

async function linesOf({ audit }: Audited, run: RunName): Promise<AuditLine[]> {
  const { subject } = run;
  const lines = await audit.latest({ subject, actions: pastActions });
  return lines.filter(
    (line) => line.id.startsWith(`${subject}/`) && runIdOf(runOfLine(line)) === runIdOf(run),
  );
}

/**
 * The kept holds that a workflow of this run has to take. A new workflow of a rollout or a single
 * migration finds the taken ones among its other holds, but a member's has no other source.
 */
export async function holdsToTake(store: Audited, run: RunName): Promise<KeptHold[]> {
  const lines = await linesOf(store, run);
  const isMember = run.subject.startsWith('replica/') && runIdOf(run) !== run.id;
  return keptHoldsIn(lines, run).flatMap(({ hold, isTaken }) => (isMember || !isTaken ? hold : []));
}

/**
 * The kept holds of a fleet, as pauses that it passes on to one cluster. They include those that
 * the fleet has taken, because its order may still be on its way.
 * @param isRunning the cluster's workflow has the pauses of its own audit lines. A second one would
 *   hold a rollback that was requested in between.
 */
export async function fleetHoldsToTake(
  store: Audited,
  cluster: RunName,
  fleet: string,
  isRunning = false,
): Promise<KeptHold[]> {
  const standing = await readKeptHolds(store, { subject: fleet, id: cluster.id });
  const lines = standing.length === 0 ? [] : await linesOf(store, cluster);
  const lifts = lines.filter(({ action }) => action === 'resume' || action === 'lift-fleet-pause');
  return standing.flatMap(({ hold, seq: keptSeq }) => {
    const passedOn = lines.find(
      ({ action, by, seq }) => action === 'pause' && by === fleet && seq > keptSeq,
    );
    const lastPause = lines.findLast(({ action, by }) => action === 'pause' && by === fleet);
    const hasIt = passedOn !== undefined && (lifts.at(-1)?.seq ?? 0) < (lastPause?.seq ?? 0);
    if (isRunning && hasIt) return [];
    // An operator may continue one cluster of a fleet that stays held.
    const isLifted = lifts.some(
      (line) => line.seq > (passedOn?.seq ?? Infinity) && !isInherited(line),
    );
    // A fleet that has not taken the hold yet may have resumed the cluster, which takes it again.
    const operationId = `${hold.operationId}-${lifts.at(-1)?.seq ?? 0}`;
    return isLifted ? [] : { kind: 'paused', by: fleet, reason: '', atMs: hold.atMs, operationId };
  });
}

/** Whether the store has ever kept a hold of this run. */
export async function hasKeptAny(store: Audited, run: RunName): Promise<boolean> {
  return (await linesOf(store, run)).some(keepsHold);
}
