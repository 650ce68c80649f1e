/**
 * Collects the answers from which core/situation/ works out a run's situation. A running workflow's
 * accounts provide most of the answers. The store and the agents are asked only for the rest.
 */
import pLimit from 'p-limit';

import type { PlacedReplica, Recalled } from '../../activities/contract.ts';
import { standingFor, standingOf, within } from '../../core/decisions/ledger.ts';
import { clusterWorkflowId, parseReplica, replicaWorkflowId, rolloutIdOf } from '../../core/ids.ts';
import type { Account, DescribedWorkflow, RunAnswers } from '../../core/situation/answers.ts';
import { subjectText } from '../../core/situation/commands.ts';
import { situationOf, type Answers, type Situation } from '../../core/situation/situation.ts';
import { outermost, parentOf, type InterruptedRun } from './find-interrupted.ts';
import type { RunSources } from './run-sources.ts';
import { belongsTo, recordedFacts, storedFacts } from './source-facts.ts';

export interface RunningRun {
  readonly workflowId: string;
  readonly id: string;
  /** The run's own account comes first. Undefined if the workflow has not answered. */
  readonly accounts: readonly Account[] | undefined;
}

interface ReadOptions {
  /** The last accounts of a closed workflow, in case the store knows less. */
  readonly accounts?: readonly Account[] | undefined;
  readonly replicas?: readonly PlacedReplica[];
  /** Also reads every other part that a resume would continue. */
  readonly isWhole?: boolean;
}

/**
 * The most clusters without a workflow that are looked up for a running fleet. The rest are
 * reported as not checked.
 */
const mostLookedUp = 10;
const describedAtOnce = 16;

export async function readSituation(
  sources: RunSources,
  run: InterruptedRun | RunningRun,
  options: ReadOptions = {},
): Promise<Situation> {
  return situationOf(await readAnswers(sources, run, options));
}

export async function readAnswers(
  sources: RunSources,
  run: InterruptedRun | RunningRun,
  { accounts = [], replicas = [], isWhole = false }: ReadOptions = {},
): Promise<Answers> {
  const { workflowId: subject } = run;
  const id = (subject.startsWith('replica/') ? rolloutIdOf(run.id) : null) ?? run.id;
  const reading = { sources, id, runs: new Map<string, RunAnswers>() };
  const { runs } = reading;
  if ('cause' in run) {
    // Drop the state of the nodes, which may have started or stopped since the last report.
    addReported(
      runs,
      accounts.map(({ isDown: _isDown, start: _start, ...lasting }) => lasting),
    );
    addInterrupted(runs, run);
    await readParents(reading, run.above);
    const { recalled, placed } = isWhole ? outermost(run) : run;
    if (placed === undefined) await readParts(reading, recalled, replicas);
  } else {
    const [own] = run.accounts ?? [];
    const parent = own?.parent ?? null;
    // A running parent is read only if the run may be held.
    const isFree = own?.holds?.length === 0;
    if (parent !== null && (!isFree || (await sources.latest(parent))?.run !== 'running'))
      await readParents(reading, parent, subject);
    await readRunning(reading, subject, run.accounts);
    const unknown = run.accounts?.filter(({ holds }) => holds === undefined) ?? [];
    if (isWhole && unknown.length > mostLookedUp) await readStored(reading, subject);
  }
  return { subject, runs: [...runs.values()] };
}

type Runs = Map<string, RunAnswers>;

interface Reading {
  readonly sources: RunSources;
  /** The id of the rollout, or of a single migration. */
  readonly id: string;
  readonly runs: Runs;
}

function add(runs: Runs, answers: RunAnswers): void {
  runs.set(answers.subject, { ...runs.get(answers.subject), ...answers });
}

function addReported(runs: Runs, accounts: readonly Account[]): void {
  for (const one of accounts)
    add(runs, { subject: one.subject, reported: { ...runs.get(one.subject)?.reported, ...one } });
}

function addInterrupted(runs: Runs, { answers, recalled }: InterruptedRun): void {
  add(runs, answers);
  addStored(runs, answers.subject, recalled);
}

function addStored(runs: Runs, subject: string, answer: Recalled | null): void {
  const { decisions = [] } = answer ?? {};
  add(runs, { subject, stored: storedFacts(answer, subject), kept: decisions });
  for (const { subject: part, kind } of standingFor(within(decisions, subject), subject)) {
    const abandon = standingOf(decisions, 'abandoned', part);
    if (kind === 'skipped' || kind === 'rolled-back' || (part === subject && answer?.past))
      continue;
    addReported(runs, [{ subject: part, ...(abandon && { abandon }) }]);
  }
}

async function readStored(
  { sources, id, runs }: Reading,
  subject: string,
): Promise<Recalled | null> {
  const answer = await sources.recall({ subject, id, withDetails: true });
  addStored(runs, subject, answer);
  return answer;
}

/**
 * Reads the answers about a run's parents.
 * @param part a running member. Its machine is asked whether an interrupted parent leads to a
 *   rescue of the node
 */
async function readParents(reading: Reading, subject: string | null, part = ''): Promise<void> {
  const { sources, id, runs } = reading;
  const parent = subject === null ? null : await parentOf(sources, subject, id);
  if (parent === null) return;
  if ('cause' in parent) {
    addInterrupted(runs, parent);
    const { replicas = [] } = parent.recalled?.details ?? {};
    await readRecords(
      reading,
      replicas.filter(({ replica }) => replicaWorkflowId(replica) === part),
    );
    return readParents(reading, parent.above);
  }
  const [own, ...parts] = (await sources.accounts?.(parent.running)) ?? [];
  await readParents(reading, own?.parent ?? null);
  add(runs, { subject: parent.running, workflow: await sources.latest(parent.running), own });
  addReported(runs, parts);
  if (own?.holds === undefined) await readStored(reading, parent.running);
}

async function readRunning(
  reading: Reading,
  subject: string,
  accounts: readonly Account[] = [{ subject }],
): Promise<void> {
  const [own, ...parts] = accounts;
  add(reading.runs, { subject, own, reported: undefined });
  addReported(reading.runs, parts);
  const unknown = (
    own?.holds === undefined ? [{ subject }] : await unaccounted(reading, subject, parts)
  )
    .filter((one) => !one.subject.startsWith('replica/'))
    .slice(0, mostLookedUp);
  const doubtful = accounts.flatMap(({ subject: name, ask: host }) =>
    host === undefined ? [] : { replica: parseReplica(subjectText(name)), host },
  );
  await Promise.all([
    readRecords(reading, doubtful),
    ...parts
      .filter(isHeldInFailure)
      .slice(0, describedAtOnce)
      .map((one) => readIfGone(reading, one.subject)),
    ...unknown.map(async (one) => {
      await describe(reading, one.subject);
      await readParts(reading, await readStored(reading, one.subject));
    }),
  ]);
}

/**
 * Finds the parts without a valid account. A fleet may take a while to notice a terminated or
 * deleted cluster, so Temporal is asked too.
 */
async function unaccounted(
  { sources, id }: Reading,
  run: string,
  parts: readonly Account[],
): Promise<Account[]> {
  const isFleet = run.startsWith('fleet/');
  const listed = (isFleet && (await sources.goneClusters?.(run, id).catch(() => []))) || [];
  const clusters = [
    ...listed.flatMap((subject) =>
      parts.some((one) => one.subject === subject) ? [] : { subject },
    ),
    ...parts.filter(({ subject, holds }) => holds && subject.startsWith('cluster/')),
  ];
  const described = await Promise.all(
    clusters.slice(0, describedAtOnce).map(({ subject }) => sources.latest(subject)),
  );
  const gone = clusters.filter((_, n) => isGone(described[n]));
  return [...parts.filter(({ holds }) => !holds), ...gone];
}

/**
 * Whether the member has failed and is held. Its rollout neither queries nor restarts such a
 * member, and only a workflow can lift the hold.
 */
function isHeldInFailure({ subject, hasFailed, holds = [] }: Account): boolean {
  return subject.startsWith('replica/') && hasFailed === true && holds.length > 0;
}

/**
 * If the member's workflow is gone, asks its machine whether the node is down. If the machine is
 * unknown, the member's last account is kept.
 */
async function readIfGone(reading: Reading, subject: string): Promise<void> {
  const { sources, id } = reading;
  if (!isGone(await sources.latest(subject))) return;
  const cluster = clusterWorkflowId(parseReplica(subjectText(subject)).cluster);
  const recalled = await sources.recall({ subject: cluster, id, withDetails: true });
  const { replicas = [] } = recalled?.details ?? {};
  const placed = replicas.filter(({ replica }) => replicaWorkflowId(replica) === subject);
  if (placed.length === 0) return;
  await Promise.all([describe(reading, subject), readRecords(reading, placed)]);
}

function isGone(latest: DescribedWorkflow | null | undefined): boolean {
  return latest === null || latest?.run === 'terminated';
}

async function readParts(
  reading: Reading,
  answer: Recalled | null,
  reported: readonly PlacedReplica[] = [],
): Promise<void> {
  const { replicas: stored = [] } = answer?.details ?? {};
  const replicas = stored.length > 0 ? stored : reported;
  const clusters = [...new Set(replicas.map(({ replica }) => clusterWorkflowId(replica.cluster)))];
  addReported(
    reading.runs,
    clusters.map((subject) => ({ subject })),
  );
  const subjects = [...clusters, ...replicas.map(({ replica }) => replicaWorkflowId(replica))];
  await Promise.all([
    readRecords(reading, replicas),
    pLimit(describedAtOnce).map(subjects, (subject) => describe(reading, subject)),
  ]);
}

async function describe({ sources, id, runs }: Reading, subject: string): Promise<void> {
  if (runs.get(subject)?.workflow !== undefined) return;
  const latest = await sources.latest(subject);
  add(runs, { subject, workflow: belongsTo(latest?.id, id) ? latest : null });
}

async function readRecords(
  { sources, id, runs }: Reading,
  replicas: readonly PlacedReplica[],
): Promise<void> {
  for (const placed of replicas.length === 0 ? [] : await sources.records(replicas))
    add(runs, { subject: replicaWorkflowId(placed.replica), record: recordedFacts(placed, id) });
}
