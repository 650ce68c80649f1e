/**
 * An agent that has lost its control plane brings a stopped node back (AVAIL-6). A rescue is a
 * recovery without an operator, so it has no approval, accepts no loss, and leaves a running node
 * alone.
 */
import { contextOf, recordStore, type AgentContext } from '../../activities/agent-context.ts';
import { Sealed } from '../../activities/members/adapters/member-adapter.ts';
import { hasStartedWrong } from '../../activities/server/supervised-steps.ts';
import { interruptSteps } from '../../activities/step-runner/running-steps.ts';
import { fingerprintOf } from '../../activities/steps/checks/repeated-start.ts';
import { fail, hasCode, messageOf } from '../../core/errors.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import {
  isBeforeCutover,
  isStartPhase,
  phases,
  type Phase,
  type Position,
} from '../../core/phases.ts';
import { withoutOutput } from '../../core/text/without-output.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { pendingRecovery } from '../../storage/binding/locations/changed-storage.ts';
import { rescuer } from '../../storage/binding/migration/operator-recovery.ts';
import type { FailedAttempt } from '../../storage/binding/migration/rescue-terms.ts';
import { recoverReplica } from './recover-replica.ts';
import { recoverySteps } from './recovery-plan.ts';

/** The steps that would take a running node out of service. */
const stopping: ReadonlySet<Phase> = new Set([
  'stop',
  'fence',
  'stop-again',
  'rollback-stop',
  'rollback-fence',
  'rollback-stop-again',
]);

/**
 * @param isRunning whether the node runs. A reboot or a person may have started the node, whatever
 *   the record says
 */
export function rescueOf(position: Position, isRunning: boolean): 'roll-back' | 'finish' | null {
  const { phase, mode = 'stopped' } = position;
  if (mode === 'live' || phases[phase].node === 'settled') return null;
  if (!isBeforeCutover(position)) {
    // Only the probe is left for a node that runs. A node that was started and is gone needs a
    // person.
    if (phases[phase].node === 'started') return isRunning ? 'finish' : null;
    return isRunning && phase !== 'start' && phase !== 'start-back' ? null : 'finish';
  }
  // A rollback before the fence stops nothing, and a later attempt checks the group again.
  const isUnfenced = mode === 'stopped' && (phase === 'stop' || phase === 'fence');
  return isRunning && !isUnfenced ? null : 'roll-back';
}

/** The terms of an installed agent. The agent of `migrate` has no such terms. */
export interface RescueTerms {
  /** The previous attempt, which has failed. */
  readonly failed?: FailedAttempt | null;
  /** Called before the replica is taken and before each step, because a hold may arrive. */
  readonly isAllowed?: () => Promise<boolean>;
}

/**
 * Rescues the replica's node, if the node needs a rescue.
 * @throws as {@link recoverReplica}; `start.not-repeated`
 */
export async function rescueReplica(
  context: AgentContext,
  replica: ReplicaName,
  { failed = null, isAllowed = async () => true }: RescueTerms = {},
): Promise<void> {
  const record = await recordStore(context, { replica }).read();
  if (record?.migration == null || phases[record.migration.phase].node === 'settled') return;
  const { id, phase: present } = record.migration;
  const isRunning = async () =>
    (await answerOf(context, replica)) !== null || (await hasHolder(context, record));
  const name = replicaText(replica);
  const wasRunning = await isRunning();
  if (failed?.isRepeated === false && !(wasRunning && isStartPhase(present))) return;
  // A process that has the files open and does not answer may be restoring them.
  const mayBeRepaired = wasRunning && (failed?.files !== undefined || failed?.isRepeated === false);
  const wouldStart = present === 'start' || present === 'start-back';
  if (mayBeRepaired && wouldStart && (await answerOf(context, replica)) === null) return;
  const startsAgain = failed?.files !== undefined && !wasRunning;
  if (
    startsAgain &&
    (failed.files === unreadable || (await filesOf(context, record)) !== failed.files)
  )
    throw fail('start.not-repeated', { replica: name, actual: 'its files have changed' });
  const rescue = startsAgain ? 'finish' : rescueOf(record.migration, wasRunning);
  if (rescue === null || !(await isAllowed())) return;
  if (!wasRunning && (await hasStartedWrong(recordStore(context, { replica }), id))) {
    const actual = 'its last start was on other storage, or as another member';
    throw fail('start.not-repeated', { replica: name, actual });
  }
  const repair = await pendingRecovery(context, record.primary.uris);
  if (repair !== null) throw new Error(repair);

  const isBack = rescue === 'roll-back';
  const stops = recoverySteps(record, { isBack }).includes('rollback-stop');
  const standalone = stops ? 'the node is down already' : null;
  context.log(`${name} is in phase ${record.migration.phase} without an operator: ${rescue}`);
  await recoverReplica(
    context,
    { replica, by: rescuer, isBack, approved: null, standalone },
    {
      signal: new AbortController().signal,
      onProgress: () => {},
      startsAgain,
      beforeStep: async (phase) => {
        interruptSteps(replica, id);
        if (!(await isAllowed())) throw new Error(`an operator has held it before ${phase}`);
        if (stopping.has(phase) && (await isRunning()))
          throw new Error(`${name} is running, so only an operator may continue with ${phase}`);
      },
    },
  );
  const isSealed = (await answerOf(context, replica)) === 'sealed';
  context.log(`${name} is running again${isSealed ? ', but is sealed: unseal it' : ''}`);
}

/** The longest reason, in characters. It is limited because every status repeats the reason. */
const longestReason = 500;

/** Describes the error of {@link rescueReplica}, and decides whether the rescue is repeated. */
export async function failedAttempt(
  context: AgentContext,
  {
    replica,
    thrown,
    previous = null,
  }: {
    readonly replica: ReplicaName;
    readonly thrown: unknown;
    readonly previous?: FailedAttempt | null;
  },
): Promise<FailedAttempt> {
  const error = (hasCode(thrown, 'recovery.stopped') && thrown.cause) || thrown;
  // A repetition could find files that somebody is still restoring (CUT-12).
  const isLoss =
    hasCode(error, 'migration.needs-choice') ||
    hasCode(error, 'migration.no-copy') ||
    hasCode(error, 'target.damaged');
  const said = isLoss ? String(error.details['found']) : withoutOutput(messageOf(error));
  const reason = said.slice(0, longestReason);
  if (isLoss || hasCode(error, 'start.not-repeated') || previous?.isRepeated === false)
    return { reason, isRepeated: false };
  const record = await recordStore(context, { replica }).read();
  const isStart = record !== null && isStartPhase(record.migration?.phase ?? null);
  // Only the rescue's own start may have changed the files since the previous attempt.
  const isOwnChange =
    isStart &&
    hasCode(error, 'hook.failed') &&
    (previous?.files === undefined || !(await hasHolder(context, record)));
  const files = isOwnChange ? await filesOf(context, record) : previous?.files;
  return { reason, isRepeated: true, ...(files && { files }) };
}

async function hasHolder(context: AgentContext, { migration }: BindingRecord): Promise<boolean> {
  const copies = migration === null ? [] : [migration.source, migration.target];
  const paths = copies.flatMap(({ uris }) => ownPaths(context.families, uris));
  return (await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true })).length > 0;
}

/** The fingerprint of files that cannot be read. It counts as a change. */
const unreadable = 'unreadable';

function filesOf(context: AgentContext, record: BindingRecord): Promise<string> {
  return fingerprintOf(contextOf(context, record.migration), record).catch(() => unreadable);
}

async function answerOf(
  context: AgentContext,
  replica: ReplicaName,
): Promise<'status' | 'sealed' | null> {
  try {
    return (await context.memberAdapter(replica)?.view()) === undefined ? null : 'status';
  } catch (error) {
    return error instanceof Sealed ? 'sealed' : null;
  }
}
