/**
 * The pauses and stops that no workflow took when they were requested (OPS-20). Each is a line of
 * the audit log. A workflow takes it by writing its own line for the same operation, and the next
 * `resume` line after that lifts it. So a resume lifts no hold that its workflow has not seen.
 */
import { runIdOf } from '../../core/ids.ts';
import { isInherited, type Hold, type KeptHold } from '../../core/migration/holds.ts';
import type { AuditLine } from '../audit/audit-chain.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { RunName } from './kept-run-table.ts';

type Audited = Pick<ControlStore, 'audit'>;

export interface KeepRequest extends RunName {
  readonly hold: Omit<KeptHold, 'atMs'>;
}

export interface KeepAnswer {
  /** Null if this operation has been lifted already, or the run has ended. */
  readonly hold: KeptHold | null;
}

export interface StandingKeptHold {
  readonly hold: KeptHold;
  readonly seq: number;
  readonly isTaken: boolean;
}

export const keepActions: Readonly<Record<Hold['kind'], string>> = {
  paused: 'keep-pause',
  stopped: 'keep-stop',
};

const readActions: readonly string[] = [
  ...Object.values(keepActions),
  ...'start refuse-start pause stop resume lift-fleet-pause abandon end'.split(' '),
];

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
  return standingIn(await linesOf(store, run));
}

/** The run of a line that keeps a hold. */
export function runOfLine({ id, subject }: Pick<AuditLine, 'id' | 'subject'>): RunName {
  return { subject, id: id.slice(subject.length + 1).split('/')[0] ?? '' };
}

async function linesOf({ audit }: Audited, run: RunName): Promise<AuditLine[]> {
  const { subject } = run;
  const lines = await audit.latest({ subject, actions: readActions });
  return lines.filter(
    (line) => line.id.startsWith(`${subject}/`) && runIdOf(runOfLine(line)) === runIdOf(run),
  );
}

/** @param all the lines of one run, oldest first */
function standingIn(all: readonly AuditLine[]): StandingKeptHold[] {
  const lines = withoutRefusedWorkflows(all);
  return lines.flatMap((line) => {
    const hold = holdIn(line);
    if (hold === null) return [];
    // The request itself may have reached the workflow after all, even before this line.
    const taken = lines.find(
      ({ action, id }) => ['pause', 'stop'].includes(action) && id.endsWith(`/${hold.operationId}`),
    );
    const isLifted = lines.some(
      ({ action, seq }) => action === 'resume' && seq > (taken?.seq ?? Infinity),
    );
    if (isLifted || hasEndedAfter(lines, line.seq)) return [];
    return [{ hold, seq: line.seq, isTaken: taken !== undefined }];
  });
}

function holdIn({ id, subject, action, by, reason, at }: AuditLine): KeptHold | null {
  if (action !== keepActions.paused && action !== keepActions.stopped) return null;
  const kind = action === keepActions.paused ? 'paused' : 'stopped';
  const [, , ...operation] = id.slice(subject.length + 1).split('/');
  return { kind, by, reason, atMs: Date.parse(at), operationId: operation.join('/') };
}

/** A workflow that was refused its id has taken and lifted nothing. */
function withoutRefusedWorkflows(lines: readonly AuditLine[]): AuditLine[] {
  let counted: AuditLine[] = [];
  let startSeq = 0;
  for (const line of lines) {
    if (line.action === 'start') startSeq = line.seq;
    if (line.action !== 'refuse-start') counted.push(line);
    else counted = counted.filter((one) => one.seq < startSeq || holdIn(one) !== null);
  }
  return counted;
}

/** An abandoned workflow writes an `end` line too, but its run can continue. */
function hasEndedAfter(lines: readonly AuditLine[], keptSeq: number): boolean {
  let isAbandoned = false;
  for (const { action, seq } of lines) {
    if (action === 'start' || action === 'abandon') isAbandoned = action === 'abandon';
    if (action === 'end' && !isAbandoned && seq > keptSeq) return true;
  }
  return false;
}

/**
 * The kept holds that a workflow of this run has to take. A new workflow of a rollout or a single
 * migration finds the taken ones among its other holds, but a member's has no other source.
 */
export async function holdsToTake(store: Audited, run: RunName): Promise<KeptHold[]> {
  const lines = await linesOf(store, run);
  const isMember = run.subject.startsWith('replica/') && runIdOf(run) !== run.id;
  return standingIn(lines).flatMap(({ hold, isTaken }) => (isMember || !isTaken ? hold : []));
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
  return (await linesOf(store, run)).some((line) => holdIn(line) !== null);
}
