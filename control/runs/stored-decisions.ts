/**
 * Reads and writes the store's copy of a run's decisions (OPS-16, OPS-20). The decisions of earlier
 * releases move into their table with the first write for their fleet or cluster. Until then they
 * are read from their old location, because a read-only command converts nothing (OPS-23).
 */
import type { Decision, Hold } from '../../core/decisions/decision.ts';
import { holdsOf, isAbove, merged, standingFor, type Ledger } from '../../core/decisions/ledger.ts';
import { clusterWorkflowId, runIdOf } from '../../core/ids.ts';
import type { ControlStore } from '../store/control-store.ts';
import { earlierDecisions } from './earlier-decisions.ts';
import type { KeptVersion, RunName } from './kept-run-table.ts';

export interface KeepRequest extends RunName {
  readonly hold: Hold;
}

export interface KeepAnswer {
  /** Null if the hold has been lifted already. */
  readonly hold: Hold | null;
}

/** The data that a workflow stores whenever its run has changed. */
export interface RunWrite extends KeptVersion {
  readonly decisions: Ledger;
}

/**
 * Returns the run's fleet or cluster, which is the unit in which earlier decisions are converted.
 */
function unitOf(subject: string): string {
  return subject.startsWith('replica/') ? clusterWorkflowId(subject.split('/')[1] ?? '') : subject;
}

/**
 * The decisions about these runs, and about the members of those that are clusters.
 * @param subjects if the first is a fleet, the skips of all its clusters are included
 */
export async function readDecisions(
  store: ControlStore,
  runId: string,
  subjects: readonly string[],
): Promise<Decision[]> {
  const units = [...new Set(subjects.map(unitOf))];
  const copies = [];
  // The table is read last, so that a concurrent conversion hides no decision.
  for (const unit of await store.decisions.unconverted(units)) {
    const earlier = await earlierDecisions(store, unit);
    copies.push(earlier.flatMap((one) => (one.runId === runId ? one.decision : [])));
  }
  const wanted = new Set(subjects);
  const isOfFleet = subjects[0]?.startsWith('fleet/') === true;
  const all = [...copies.flat(), ...(await store.decisions.withId(runId))];
  const isWanted = ({ kind, subject }: Decision): boolean =>
    wanted.has(subject) ||
    wanted.has(unitOf(subject)) ||
    (kind === 'skipped' && isOfFleet && subject.startsWith('cluster/'));
  return merged(all.filter(isWanted));
}

/**
 * Moves the decisions of earlier releases into their table. Call this function before writing any
 * of the run's data that an earlier release would have read.
 */
export async function convertDecisions(store: ControlStore, subject: string): Promise<void> {
  for (const converts of await store.decisions.unconverted([unitOf(subject)]))
    await store.decisions.add(await earlierDecisions(store, converts), { converts });
}

export async function storeDecisions(
  store: ControlStore,
  run: RunName,
  decisions: readonly Decision[],
): Promise<void> {
  await convertDecisions(store, run.subject);
  const runId = runIdOf(run);
  if (decisions.length > 0)
    await store.decisions.add(decisions.map((decision) => ({ runId, decision })));
}

export async function keepRun(store: ControlStore, { decisions, ...run }: RunWrite): Promise<void> {
  await storeDecisions(store, run, decisions);
  await store.runs.put(run);
}

/** Durably queues a hold that no workflow has taken, once for each request. */
export async function keepHold(store: ControlStore, request: KeepRequest): Promise<KeepAnswer> {
  const { subject, hold } = request;
  const { kind, by, reason } = hold;
  const runId = runIdOf(request);
  await convertDecisions(store, subject);
  await store.decisions.add([{ runId, decision: hold }], { isQueued: true });
  const action = kind === 'stopped' ? 'keep-stop' : 'keep-pause';
  const id = `${subject}/${runId}/kept/${hold.id}`;
  await store.audit.append({ id, by, action, subject, reason, digests: [] });
  const ledger = await readDecisions(store, runId, [subject]);
  return { hold: holdsOf(ledger, subject).find((one) => one.id === hold.id) ?? null };
}

/** The first pause or stop of the run or of one of its parts. */
export function firstHold(ledger: readonly Decision[], run: string): Hold | undefined {
  const parts = standingFor(ledger, run).filter(({ subject }) => isAbove(run, subject));
  return [run, ...parts.map(({ subject }) => subject)].flatMap((one) => holdsOf(ledger, one))[0];
}
