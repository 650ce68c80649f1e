/**
 * Finds the decisions that releases up to 0.16.0 have left standing, with the ids that they have
 * printed. They kept them in audit lines, and those about a cluster's members in its kept run.
 *
 * line              the run's holds          its queued holds
 * ----------------  -----------------------  ---------------------------
 * refuse-start      as before that start     taken ones wait again
 * pause, stop       one more                 that operation's is taken
 * keep-pause, -stop -                        one more, which waits
 * resume            none                     taken ones are lifted
 * lift-fleet-pause  none from its fleet      -
 * end               none, unless abandoned   none, unless abandoned
 *
 * The API's line for a pause, a stop or an abandon counts as the workflow's, for the newest run.
 */
import {
  authored,
  decisionOf,
  earlierDecision,
  isByPerson,
  unknownAuthor,
  type Authored,
  type Decision,
  type StandingKind,
} from '../../core/decisions/decision.ts';
import { runIdOf } from '../../core/ids.ts';
import type { KeptCluster } from '../../schemas/checkpoint/kept-run.ts';
import type { AuditLine } from '../audit/audit-chain.ts';
import type { ControlStore } from '../store/control-store.ts';
import type { RunDecision } from './decision-table.ts';
import { partsOfId, pastActions, runPasts, type RunPast } from './run-past.ts';

interface Folded {
  readonly holds: readonly Decision[];
  readonly abandon?: Decision | undefined;
  readonly queued: readonly AuditLine[];
  /** The ids of the workflow's pause and stop lines, of which a resume has lifted `lifted`. */
  readonly taken: readonly string[];
  readonly lifted: number;
}

const undecided: Folded = { holds: [], queued: [], taken: [], lifted: 0 };

const apiActions = /^(?:migration|cluster|fleet)\.(pause|stop|abandon)$/;

const actions = [
  ...pastActions,
  'pause',
  'stop',
  'resume',
  'lift-fleet-pause',
  'keep-pause',
  'keep-stop',
  'fleet.stop',
  ...['migration', 'cluster', 'fleet'].flatMap((kind) => [`${kind}.pause`, `${kind}.abandon`]),
];

/**
 * Reads the decisions that earlier releases stored for `unit`, which is a fleet, or a cluster with
 * the migrations of its members.
 */
export async function earlierDecisions(store: ControlStore, unit: string): Promise<RunDecision[]> {
  const found: RunDecision[] = [];
  const own = await store.audit.latest({ subject: unit, actions });
  for (const one of decisionsIn(own)) found.push(...(await unlessOfFleet(store, one)));
  const [past] = runPasts(own);
  if (past?.endedMs === null) found.push(...(await ofKeptRun(store, unit, past)));
  const below = unit.startsWith('cluster/') && { subject: unit.replace('cluster', 'replica') };
  const members = new Set<string>();
  for (const action of below ? ['start', 'keep-pause'] : []) {
    const lines = await store.audit.page({ ...below, action, newestFirst: true, limit: 1000 });
    for (const { subject } of lines) members.add(subject);
  }
  for (const subject of members)
    found.push(...decisionsIn(await store.audit.latest({ subject, actions })));
  return found;
}

/**
 * Drops a pause that a fleet passed on to a cluster, because the fleet's own record replaces that
 * pause. The pause stays if the cluster has left the fleet.
 */
async function unlessOfFleet(store: ControlStore, one: RunDecision): Promise<RunDecision[]> {
  const { by, subject } = one.decision;
  if (!by.startsWith('fleet/')) return [one];
  const clusters = [subject.slice('cluster/'.length)];
  const asked = { fleet: by.slice('fleet/'.length), rolloutId: one.runId, clusters };
  return (await store.rollouts.results(asked)).length > 0 ? [one] : [];
}

async function ofKeptRun(store: ControlStore, unit: string, past: RunPast): Promise<RunDecision[]> {
  const runId = past.id;
  const { run, version = 0 } = (await store.runs.get({ subject: unit, id: runId })) ?? {};
  if (run == null || run.kind === 'migration') return [];
  const found: Decision[] = [];
  if (run.rollback && (run.kind === 'fleet' || isByPerson(run.rollback)))
    found.push(unprinted('rolled-back', unit, run.rollback));
  if (run.kind === 'cluster') found.push(...(await ofMembers(store, { run, version, past })));
  // Only a skip's audit line records who skipped. The line's reason is the name of the skipped
  // part.
  for (const line of await store.audit.latest({ subject: unit, actions: ['skip'] })) {
    const part = line.reason;
    if (partsOfId(line)[0] !== runId) continue;
    if (run.kind === 'cluster' && run.skipped.every(({ member }) => member !== part)) continue;
    const below = run.kind === 'fleet' ? 'cluster' : unit.replace('cluster', 'replica');
    const author = { by: line.by, reason: '', atMs: Date.parse(line.at) };
    found.push(unprinted('skipped', `${below}/${part}`, author));
  }
  return found.map((decision) => ({ runId, decision }));
}

/** The abandons and rollbacks of a cluster's members. */
async function ofMembers(
  store: ControlStore,
  { run, version, past }: { run: KeptCluster; version: number; past: RunPast },
): Promise<Decision[]> {
  const below = `replica/${run.input.cluster}`;
  const found: Decision[] = [];
  const requests = async (action: string): Promise<AuditLine[]> => {
    const lines = await store.audit.page({
      subject: below,
      action,
      newestFirst: true,
      limit: 1000,
    });
    return lines.filter(({ outcome }) => outcome === 'done');
  };
  for (const { subject, abandon } of run.accounts ?? []) {
    if (abandon && subject.startsWith(below))
      found.push(earlierDecision('abandoned', subject, abandon));
  }
  // 0.12.0 stored only whether anything was abandoned.
  if (run.hasAbandon === true && run.accounts === undefined && !past.isAbandoned)
    found.push(earlierDecision('abandoned', `${below}/<member>`, unknownAuthor));
  for (const line of await requests('migration.abandon')) {
    const atMs = Date.parse(line.at);
    if (atMs > version)
      found.push(earlierDecision('abandoned', line.subject, authored(line, atMs)));
  }
  if (run.rollback) return found;
  for (const back of run.rollbacks) {
    if (back.next === 'out' && isByPerson(back))
      found.push(unprinted('rolled-back', `${below}/${back.member}`, back));
  }
  // A rollback that a person has requested of the member itself was stored as its failure.
  for (const line of await requests('migration.rollback')) {
    const { reason = '' } = run.members?.[line.subject.slice(below.length + 1)]?.failure ?? {};
    const isOfRun = Date.parse(line.at) >= (past.firstStartedMs ?? past.startedMs);
    if (isOfRun && reason.endsWith(` back: ${line.reason}`))
      found.push(unprinted('rolled-back', line.subject, authored(line, Date.parse(line.at))));
  }
  return found;
}

/** Builds the record of a rollback or a skip, which had no id in earlier releases. */
function unprinted(kind: StandingKind, subject: string, { by, reason, atMs }: Authored): Decision {
  const { id } = decisionOf(kind, subject, { operationId: 'before 0.17.0', by });
  return { id, kind, subject, by, reason, ...(atMs !== undefined && { atMs }) };
}

/** @param lines of one subject, oldest first. All migrations of a member share its holds */
export function decisionsIn(lines: readonly AuditLine[]): RunDecision[] {
  const runs = new Map<string, Folded>();
  const beforeStart = new Map<string, { run: Folded; newest: string | undefined }>();
  let newest: string | undefined;
  for (const line of lines) {
    const [, requested] = apiActions.exec(line.action) ?? [];
    const [own] = partsOfId(line);
    const id = requested ? newest : own && runIdOf({ subject: line.subject, id: own });
    if (id === undefined || (requested !== undefined && line.outcome !== 'done')) continue;
    const run = runs.get(id) ?? undecided;
    if (line.action === 'start') {
      beforeStart.set(id, { run, newest });
      newest = id;
    }
    const before = line.action === 'refuse-start' && (beforeStart.get(id) ?? { run, newest });
    if (before) ({ newest } = before);
    const action = requested ?? line.action;
    runs.set(
      id,
      before
        ? { ...before.run, queued: run.queued }
        : after({ ...line, action }, run, requested === undefined),
    );
  }
  return [...runs].flatMap(([runId, run]) =>
    standingIn(run).map((decision) => ({ runId, decision })),
  );
}

function after(line: AuditLine, run: Folded, isOfWorkflow: boolean): Folded {
  const { action, subject, by } = line;
  const { holds, taken } = run;
  if (action.startsWith('keep-')) return { ...run, queued: [...run.queued, line] };
  if (action === 'start') return { ...run, abandon: undefined };
  if (action === 'resume') return { ...run, holds: [], lifted: taken.length };
  if (action === 'lift-fleet-pause') return { ...run, holds: holds.filter(isByPerson) };
  if (action === 'abandon') {
    const abandon = earlierDecision('abandoned', subject, authored(line, Date.parse(line.at)));
    return { ...run, abandon };
  }
  if (action === 'end') return run.abandon ? run : { ...run, holds: [], queued: [] };
  // A cluster's `stop` line records a failure.
  if (action === 'stop' && !subject.startsWith('fleet/')) return run;
  const hold = holdIn(line);
  const others = holds.filter((one) => one.kind !== hold.kind || one.by !== by);
  // The API's line follows the workflow's, whose hold has the id that statuses have printed.
  if (!isOfWorkflow && others.length < holds.length) return run;
  return { ...run, holds: [...others, hold], taken: isOfWorkflow ? [...taken, line.id] : taken };
}

function standingIn({ holds, abandon, queued, taken, lifted }: Folded): Decision[] {
  const waiting = queued.flatMap((line) => {
    const operationId = partsOfId(line).slice(2).join('/');
    const at = taken.findIndex((id) => id.endsWith(`/${operationId.replace(/^@\d+\//, '')}`));
    // A member's `pause` line lacks the hold's time, so use the line that queued the hold.
    const isOfMember = line.subject.startsWith('replica/') && at >= lifted;
    return at === -1 || isOfMember ? { hold: holdIn(line), isTaken: at !== -1 } : [];
  });
  const isReplaced = ({ by }: Decision): boolean =>
    waiting.some(({ hold, isTaken }) => isTaken && hold.by === by);
  return [
    ...holds.filter((one) => !isReplaced(one)),
    ...waiting.map(({ hold }) => hold),
    ...(abandon ? [abandon] : []),
  ];
}

function holdIn(line: AuditLine): Decision {
  const kind = line.action.endsWith('stop') ? 'stopped' : 'paused';
  return earlierDecision(
    kind,
    line.subject,
    authored(line, holdTimeOf(line) ?? Date.parse(line.at)),
  );
}

/** Reads the time of a hold from the id of its audit line, where 0.16.0 stored it. */
export function holdTimeOf({ id }: { readonly id: string }): number | undefined {
  const [, time] = /\/@(\d{1,15})\//.exec(id) ?? [];
  return time === undefined ? undefined : Number(time);
}
