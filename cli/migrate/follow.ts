/**
 * The loop of a confirmed migration: read the state, show it, and send the request that
 * next-move.ts chooses.
 */
import { setTimeout as delay } from 'node:timers/promises';

import type { ClusterClient, ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import type { MigrationClient } from '../../client/temporal/migration-client.ts';
import { isOverloaded } from '../../client/temporal/overload.ts';
import { hasCode, messageOf } from '../../core/errors.ts';
import { addOverrides, type Override } from '../../core/migration/overrides.ts';
import { oneLine } from '../../core/text/one-line.ts';
import type { Job, MemberRecord } from '../../remote/contract.ts';
import type { Machines } from '../../remote/machines.ts';
import { ServerWatch, type Servers } from '../../remote/server-watch.ts';
import { waitingFor } from '../../remote/waits.ts';
import { oldFilesText } from './finalizing.ts';
import { rolloutOfJob } from './job-rollout.ts';
import {
  attemptsOf,
  hasRolledBack,
  nextMove,
  wishAfter,
  type Move,
  type Question,
  type Sight,
  type Wish,
} from './next-move.ts';
import { passSkips, reportOf } from './skipping.ts';
import type { LowDisks } from './space/low-disks.ts';
import type { StuckWorkflows } from './stuck-workflows.ts';
import type { Display } from './text/display.ts';
import { progressEvents, progressTable } from './text/progress-text.ts';
import { ask } from './text/prompts.ts';
import { showUnitLogs } from './text/server-output.ts';
import { startUndoing, undoObstacles, type Undoing } from './undoing.ts';

const lookEveryMs = 1_000;

/** How many polls a machine gets to reconnect, for example after this process was frozen. */
const reconnectLooks = 15;

export interface Followed {
  readonly job: Job;
  readonly client: ClusterClient;
  readonly migrations: MigrationClient;
  readonly machines: Machines;
  readonly watch: ServerWatch;
  readonly lowDisks: LowDisks;
  readonly stuck?: StuckWorkflows;
  readonly display: Display;
  readonly page: string | null;
  readonly mayAsk: boolean;
  /** The overrides of this command. `reverted-machine` is removed once it has been sent. */
  readonly allowed?: Set<Override>;
  /** The ids of the decisions that this command may undo without a question. */
  readonly lift?: readonly string[] | undefined;
  readonly signal: AbortSignal;
}

export interface Ending {
  /** The question that nobody has answered; null if the migration has ended. */
  readonly question: Question | null;
  readonly decision: Wish['decision'];
  readonly report: ClusterReportSeen | null;
}

type Look = Sight & Servers & Pick<Ending, 'report'>;

export async function follow(run: Followed, given: Wish): Promise<Ending> {
  const { watch, signal } = run;
  const shownLogs = new Set<string>();
  let hasOverrides = false;
  let disconnectedLooks = 0;
  for (let wish = given; ; await delay(lookEveryMs, null, { signal })) {
    try {
      let seen = await awaiting(run, 'the status of the migration', async () => {
        await run.stuck?.attend();
        if (!hasOverrides) await passOverrides(run);
        hasOverrides = true;
        return look(run);
      });
      if (await continueReverted(run, seen, wish)) continue;
      if (await passSkips(run, seen.report)) continue;
      if (nextMove(seen, wish).do !== 'wait') seen = { ...seen, ...(await watch.refresh()) };
      if (nextMove(seen, wish).do === 'finalize')
        seen = { ...seen, blocksFinalize: await blocksFinalize(run) };
      const move = nextMove(seen, wish);
      show(run, seen, wish);
      await showUnitLogs(run, seen, shownLogs);
      disconnectedLooks = seen.unreachable.length > 0 ? disconnectedLooks + 1 : 0;
      const isReconnecting = disconnectedLooks > 0 && disconnectedLooks <= reconnectLooks;
      if (isReconnecting && move.do === 'ask' && move.question === 'stuck') continue;
      const ending = { decision: wish.decision, report: seen.report };
      if (move.do === 'end') return { ...ending, question: null };
      const room = await run.lowDisks.attend(seen.report);
      if (room === 'offered') continue;
      if (room === 'stuck') return { ...ending, question: 'stuck' };
      if (move.do === 'ask') {
        if (move.question === 'soaked') await noteSoaked(run, seen);
        const answer = run.mayAsk ? await answerTo(run, move.question, wish) : null;
        if (answer === null) return { ...ending, question: move.question };
        wish = answer;
      } else {
        // Without an immediate rollback, a new rollout would move forward until the next poll.
        const turnsBack = move.do === 'start' && wish.decision === 'rollback';
        const isSent =
          (await request(run, move, wish)) &&
          (!turnsBack || (await request(run, { do: 'rollback' }, wish)));
        if (!isSent) return { ...ending, question: 'stuck' };
        if (move.do === 'start' && !turnsBack) await passSkips(run, await reportOf(run));
        wish = wishAfter(move, seen, wish);
      }
    } catch (error) {
      // The state has changed since the last poll, and the next poll shows how.
      if (hasCode(error, 'rollout.illegal-action')) continue;
      // The command ends by itself if its own Temporal server does.
      const isLate = hasCode(error, 'control.unreachable') || hasCode(error, 'run.store-silent');
      if (!isLate && !isOverloaded(error)) throw error;
      run.display.say('waiting for the control plane, which is busy');
    }
  }
}

/**
 * Says what the machines themselves know of a continued migration, while its control plane starts
 * and replays the histories.
 */
export async function tellRecords(
  { job, machines, display }: Pick<Followed, 'job' | 'machines' | 'display'>,
  isFinalizing: boolean,
): Promise<readonly MemberRecord[]> {
  const servers = await new ServerWatch(machines, job.rollout).refresh();
  display.tell(progressEvents({ ...servers, job, report: null, isFinalizing }));
  return servers.records;
}

/** Runs the work and, if it takes long, prints what it waits for. */
export async function awaiting<T>(
  { display }: Pick<Followed, 'display'>,
  what: string,
  work: () => Promise<T>,
): Promise<T> {
  return waitingFor(what, display.say, work);
}

/**
 * Sends the job's overrides to its rollout. A rollout that is not running gets them with its start.
 */
async function passOverrides({ client, job }: Followed): Promise<void> {
  const { allow } = addOverrides(job);
  if (allow.length === 0) return;
  await client.allow(job.rollout.cluster, allow).catch((error: unknown) => {
    if (!hasCode(error, 'rollout.not-found') && !hasCode(error, 'rollout.illegal-action'))
      throw error;
  });
}

/**
 * Sends the `reverted-machine` override if the operator has allowed it and a member waits for it.
 * @returns whether it has sent the override, after which the last poll is outdated
 */
async function continueReverted(
  { client, job, allowed }: Followed,
  { report, standing }: Look,
  { decision }: Wish,
): Promise<boolean> {
  const isAsked = report?.status?.members.some(
    (one) => one.report?.waiting?.code === 'record.reverted',
  );
  // The member would otherwise take steps forward before the rollback reaches it.
  const isDirected =
    decision !== 'rollback' || (standing?.isRollingBack === true && standing.waitsFor !== null);
  if (isAsked !== true || !isDirected || allowed?.has('reverted-machine') !== true) return false;
  await client.allow(job.rollout.cluster, ['reverted-machine']);
  allowed.delete('reverted-machine');
  return true;
}

async function look({ client, job, watch }: Followed): Promise<Look> {
  const { cluster, policy } = job.rollout;
  const isProbed =
    policy.replica.probeEverySeconds !== null && policy.replica.probeFailures !== null;
  const standing = await client.standing(cluster);
  const report = await reportOf({ client, job });
  const migrations = (report?.migrations ?? [])
    .filter(({ run }) => run === 'running')
    .map(({ replica, status }) => ({
      member: replica.member,
      waitsFor: status?.waiting?.kind ?? null,
    }));
  return {
    ...watch.latest,
    report,
    run: report?.run ?? null,
    standing: report?.status ? standing : null,
    migrations,
    isProbed,
    skipped: job.skipped ?? [],
  };
}

/**
 * Notes on the machines which members have soaked, so that a later `--finalize` knows that it ends
 * no soak early.
 */
async function noteSoaked({ job, machines }: Followed, { report }: Look): Promise<void> {
  const members = report?.status?.members ?? [];
  const done = members.filter(({ stage }) => stage === 'soaking' || stage === 'finalized');
  const soaked = done.map(({ member }) => member);
  // A failed write is harmless, because `--finalize` then only assumes less.
  await machines.each((link) => link.keepJob({ ...job, soaked }).catch(() => {}));
}

async function blocksFinalize({ machines, display }: Followed): Promise<boolean> {
  const found = await machines.each((link) =>
    link.call('finalizeObstacles').catch((error: unknown) => [messageOf(error)]),
  );
  for (const obstacle of found.flat()) display.say(`cannot finalize: ${obstacle}`);
  const warnings = await machines.each((link) => link.call('finalizeWarnings').catch(() => []));
  for (const warning of warnings.flat()) display.say(`warning: ${warning}`);
  return found.flat().length > 0;
}

function show({ display, job, page }: Followed, seen: Look, { decision }: Wish): void {
  const progress = { ...seen, job, isFinalizing: decision === 'finalize' };
  const link = page === null ? '' : `\nweb page ${page}`;
  display.show(`${progressTable(progress)}${link}`, progressEvents(progress));
}

/** @returns false if an abandon or a rollback stands that the operator does not want to undo */
async function request(run: Followed, move: Move, { decision }: Wish): Promise<boolean> {
  const { client, job, display, allowed } = run;
  const { cluster } = job.rollout;
  const undoing = undoingOf(run);
  const send = (work: () => Promise<unknown>): Promise<unknown> =>
    awaiting(run, `the control plane to ${move.do}`, work);
  const mayFinalize = move.do === 'finalize' || move.do === 'resume';
  if (mayFinalize && allowed?.has('unhealthy-node'))
    await send(() => client.allow(cluster, ['unhealthy-node']));
  if (move.do === 'start') {
    const start = () => client.start(rolloutOfJob(job), { site: addOverrides(job) });
    return startUndoing(undoing, () => send(start));
  }
  if (move.do === 'finalize') await send(() => client.finalize(cluster));
  else if (move.do === 'rollback') {
    const reason = 'requested with quorumshift migrate';
    await send(() => client.rollback(cluster, { member: null, reason, endsIfNone: true }));
    return undoObstacles(undoing, true);
  } else if (move.do === 'resume') {
    if (!(await undoObstacles(undoing, decision === 'rollback'))) return false;
    display.say('trying again');
    await send(() => client.resume(cluster));
  }
  return true;
}

function undoingOf(run: Followed): Undoing {
  const { job, client, migrations, lift, display } = run;
  const confirm = async (question: string): Promise<boolean> =>
    (await whileAsking(run, () => ask(oneLine(question), 'yes', 'no'))) === 'yes';
  return {
    cluster: job.rollout.cluster,
    skipped: job.skipped,
    client,
    migrations,
    lift,
    confirm: run.mayAsk ? confirm : null,
    say: display.say,
  };
}

/**
 * Asks the operator how to continue, and returns the new wish; null for "later". It also sends a
 * `stop-leader` answer to the rollout, and notes a rollback on the machines.
 */
async function answerTo(run: Followed, question: Question, wish: Wish): Promise<Wish | null> {
  const { job, client, machines, watch } = run;
  const isBack = wish.decision === 'rollback';
  const others = isBack ? (question === 'step-downs' ? ['stop-leader'] : []) : ['rollback'];
  const answer = await whileAsking(run, () =>
    question === 'soaked'
      ? ask(
          `The soak has ended. Finalize ${oldFilesText(job)}, and cannot be undone. A rollback restarts the servers.`,
          'finalize',
          'rollback',
          'later',
        )
      : ask('The migration has stopped. What now?', 'resume', ...others, 'later'),
  );
  if (answer === 'later') return null;
  if (answer === 'stop-leader') await client.allow(job.rollout.cluster, [answer]);
  if (answer === 'rollback') {
    // One machine's note is enough to keep a later command from going forward.
    await Promise.any(
      [...machines.links.values()].map((link) => link.keepJob({ ...job, isRollingBack: true })),
    ).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
  }
  // A server that is migrated again gets its soak, and the question after it.
  const kept =
    isBack || !hasRolledBack({ ...watch.latest, skipped: job.skipped }) ? wish.decision : null;
  const decision = answer === 'rollback' || answer === 'finalize' ? answer : kept;
  return { decision, retry: answer === 'finalize' ? null : attemptsOf(watch.latest) };
}

/**
 * Returns the answer to the question, and keeps reporting progress while it waits. The answer may
 * take hours, and a server may fail meanwhile.
 */
async function whileAsking(run: Followed, question: () => Promise<string>): Promise<string> {
  run.display.end();
  const answer = question();
  for (;;) {
    const given = await Promise.race([
      answer,
      delay(2 * lookEveryMs, null, { signal: run.signal }),
    ]);
    if (given !== null) return given;
    const seen = await look(run).catch(() => null);
    if (seen !== null) run.display.tell(progressEvents({ ...seen, job: run.job }));
  }
}
