/**
 * Judges a stop and a start by their effect, and not by their hooks (SITE-13, SITE-14, SITE-18).
 */
import { setTimeout as delay } from 'node:timers/promises';

import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { hasStoppedNode, type StepFacts } from '../../core/migration/step-facts.ts';
import { copiesOf, type CopyName } from '../../storage/binding/migration/copies.ts';
import { isInPlace } from '../../storage/binding/migration/path-occupant.ts';
import type { StepEnding } from '../../storage/binding/migration/step-guard.ts';
import { findLastLine, readJournal } from '../../storage/binding/record/journal.ts';
import type { RecordStore } from '../../storage/binding/record/record-store.ts';
import { hookOn, hooksOf } from '../hooks/hook-step.ts';
import { isLocked } from '../members/absence.ts';
import { inspect } from '../step-runner/step-locations.ts';
import type { Step, StepBody } from '../step-runner/step.ts';
import { signOfRepair } from '../steps/checks/repair-checks.ts';
import type { NodeOnStorage, Stray, Supervision } from './site.ts';
import { beforeStop, formerNode, lookAtNode, mostSeen, type Verdict } from './started-node.ts';

const wrongEvent = 'wrong-state';

/** A lone server elects itself, and so accepts writes, a second after its start at the earliest. */
const lookEveryMs = 250;

/**
 * The longest interval between checks. Each check searches all processes, so checks become rarer
 * during a long start.
 */
const rarestLookMs = 2_000;

/** How long the step `start` waits for a server's process to open its storage. */
const openingMs = 10_000;

/**
 * Runs the `stop` hook, and waits until the server's process has ended. The first stop records
 * which member the node is.
 * @throws `site.still-running`
 */
export function supervisedStop(on: CopyName): StepBody {
  return async (step) => {
    const { context, phase, attempt } = step;
    const supervision = context.sites?.supervision;
    const node = nodeOf(step, on);
    const former = supervision && phase === 'stop' ? await beforeStop(context, node) : undefined;
    const survivor = await supervision?.beforeStop(node);
    const ending = await hookOn('stop', on)(step);
    refuseStray(step, await survivor?.(attempt.signal));
    return { ...ending, info: { ...ending.info, ...(await former?.()) } };
  };
}

/**
 * Runs the `start` or `probe` hook, and stops a node that runs on other storage or as another
 * member. A probe passes only if the unit is active, and has started the server. Either hook is
 * cut short if the unit restarts in a loop.
 * @throws `site.still-running`, `hook.failed`, `start.wrong-state`
 */
export function supervisedStart(hook: 'start' | 'probe', on: CopyName): StepBody {
  return async (step) => {
    const supervision = step.context.sites?.supervision;
    if (supervision === undefined) return hookOn(hook, on)(step);
    const node = nodeOf(step, on);
    // Beside a stray process, the unit would start a second server. Only a rollback needs the
    // check, because only a rollback can follow a failed stop.
    if (hook === 'start' && step.guard.migration.rollback !== null)
      refuseStray(step, await supervision.stray(node));
    const start = { step, hook, on, node, supervision };
    const wrongState = (found: string, action: string): Error => {
      const replica = replicaText(node.replica);
      return fail('start.wrong-state', { replica, copy: node.uris.log, found, action });
    };
    const foreseen = hook === 'start' ? await foreseenDifferences(start) : [];
    if (foreseen.length > 0) throw wrongState(foreseen.join('; '), 'It was not started');
    try {
      return await watchedStart(start);
    } catch (error) {
      if (step.attempt.signal.aborted || hasCode(error, 'record.superseded')) throw error;
      const serves = hasCode(error, 'probe.backend-unused');
      const verdict = error instanceof WrongNode ? error : await look(start, serves);
      if (verdict === null || !('wrong' in verdict)) throw error;
      const action = await stopWrongNode(start);
      const audit = { event: wrongEvent, by: step.guard.migration.claim };
      await step.guard.note({}, { ...audit, details: { found: verdict.wrong } });
      throw wrongState(verdict.wrong, action);
    }
  };
}

/**
 * Whether the node last started on other storage or as another member, and no step has succeeded
 * since.
 */
export async function hasStartedWrong(store: RecordStore, migrationId: string): Promise<boolean> {
  const last = await findLastLine(
    store.files,
    store.directory.journal,
    ({ migration, event }) =>
      migration === migrationId && (event === wrongEvent || event === 'finish'),
  );
  return last?.line['event'] === wrongEvent;
}

interface Start {
  readonly step: Step;
  readonly hook: 'start' | 'probe';
  readonly on: CopyName;
  readonly node: NodeOnStorage;
  readonly supervision: Supervision;
}

/** The error that cuts a hook short when the node runs on other storage or as another member. */
class WrongNode extends Error {
  readonly wrong: string;

  constructor(wrong: string) {
    super(wrong);
    this.wrong = wrong;
  }
}

/**
 * Returns how the node's next start would differ, because the configuration may have changed while
 * the node was down. Returns nothing if the migration changes the node's directory, which a hook
 * may still rewrite, or if the node is up, because a running node is judged by what it runs on.
 */
async function foreseenDifferences(start: Start): Promise<readonly string[]> {
  const { step, node, supervision } = start;
  const { migration } = step.guard;
  const { isForeseen, raftId } = formerNode(migration);
  if (isForeseen === undefined || !(migration.mode === 'binary' || isInPlace(migration))) return [];
  const differences = (await supervision.foresee(node, raftId)) ?? [];
  return differences.length === 0 || (await supervision.hasServer(node)) ? [] : differences;
}

async function watchedStart(start: Start): Promise<StepEnding> {
  const { step, hook, on, node, supervision } = start;
  const failure = (actual: string): Error =>
    fail('hook.failed', { hook, replica: replicaText(node.replica), actual });
  const watch = new AbortController();
  const signal = AbortSignal.any([step.attempt.signal, watch.signal]);
  for (const fault of [
    supervision.untilLooping(node, signal).then(failure),
    untilWrong(start, signal),
  ])
    fault.then((error) => error && watch.abort(error)).catch(() => {});
  try {
    const ending = await hookOn(hook, on)({ ...step, attempt: { ...step.attempt, signal } });
    if (hook === 'start') await untilOpened(start, signal);
    else {
      refuseStray(step, await supervision.stray(node));
      const state = await supervision.untilActive(node, signal);
      if (state !== null) throw failure(`its unit does not stay active: ${state}`);
    }
    const verdict = await look(
      start,
      hook === 'probe' && hooksOf(step.context, node.replica).probe !== 'none',
    );
    if (verdict !== null && 'wrong' in verdict) throw new WrongNode(verdict.wrong);
    const facts: StepFacts['probe'] = hook === 'probe' ? (verdict ?? {}) : {};
    return { ...ending, info: { ...ending.info, ...facts } };
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    watch.abort();
  }
}

/**
 * Watches for a wrong node. Resolves to null once the node is confirmed.
 * @throws when the signal aborts
 */
async function untilWrong(start: Start, signal: AbortSignal): Promise<WrongNode | null> {
  const most = mostSeen(formerNode(start.step.guard.migration));
  for (let waitedMs = 0; ;) {
    const pauseMs = Math.min(rarestLookMs, Math.max(lookEveryMs, waitedMs / 20));
    await delay(pauseMs, null, { signal });
    waitedMs += pauseMs;
    const verdict = await look(start, false);
    if (verdict === null) return null;
    if ('wrong' in verdict) return new WrongNode(verdict.wrong);
    if (verdict.seen === most) return null;
  }
}

/**
 * Waits until the server has opened its storage. A hook may end before the server has opened
 * anything, and a pause may then delay the probe.
 */
async function untilOpened({ step, node, supervision }: Start, signal: AbortSignal): Promise<void> {
  const endMs = performance.now() + openingMs;
  while (
    performance.now() < endMs &&
    !(await isLocked(step.context, node.uris)) &&
    (await supervision.hasServer(node))
  )
    await delay(lookEveryMs / 2, null, { signal });
}

/**
 * Examines the node. Returns null if this migration must not judge the node. A check that fails
 * counts as having seen nothing.
 */
async function look({ step, node }: Start, serves: boolean): Promise<Verdict | null> {
  // A storage host keeps this node's files, and does not let the node use any others.
  if (step.guard.record.primary.parkedTag !== null) return null;
  try {
    const former = formerNode(step.guard.migration);
    const verdict = await lookAtNode(step.context, { node, former, serves });
    return 'wrong' in verdict && (await isOperators(step)) ? null : verdict;
  } catch (error) {
    step.context.log(`${replicaText(node.replica)}: ${messageOf(error)}`, {}, 'warn');
    return { seen: serves ? 'node' : 'nothing' };
  }
}

/** Whether somebody repairs the node (AVAIL-4), or this migration has never begun to stop it. */
async function isOperators(step: Step): Promise<boolean> {
  const { id, results, rollback } = step.guard.migration;
  if (rollback === null) return (await signOfRepair(inspect(step))) !== null;
  if (hasStoppedNode(results)) return false;
  const lines = await readJournal(step.store.files, step.store.directory.journal);
  return !lines.some((line) => line['migration'] === id && line['step'] === 'stop');
}

/** @returns what has become of the node */
async function stopWrongNode({ step, on, node }: Start): Promise<string> {
  const byHand = 'Stop it at once, because it may still accept writes';
  if (hooksOf(step.context, node.replica).stop === 'none') return `${byHand}: it has no stop hook`;
  try {
    await supervisedStop(on)(step);
    return 'The agent has stopped it';
  } catch (error) {
    if (hasCode(error, 'record.superseded')) throw error;
    return `${byHand}: ${messageOf(error)}`;
  }
}

function nodeOf({ guard: { migration } }: Step, on: CopyName): NodeOnStorage {
  return { replica: migration.input.replica, uris: copiesOf(migration)[on].uris };
}

function refuseStray({ request }: Step, stray: Stray | null = null): void {
  if (stray !== null)
    throw fail('site.still-running', { replica: replicaText(request.replica), ...stray });
}
