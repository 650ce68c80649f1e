/**
 * An agent that has lost its control plane brings a stopped node back (AVAIL-6). It is a recovery
 * without an operator, so it has no approval, accepts no loss, and leaves a running node alone.
 */
import { recordStore, type AgentContext } from '../../activities/agent-context.ts';
import { Sealed } from '../../activities/members/adapters/member-adapter.ts';
import { interruptSteps } from '../../activities/step-runner/running-steps.ts';
import { replicaText, type ReplicaName } from '../../core/ids.ts';
import { isBeforeCutover, phases, type Phase, type Position } from '../../core/phases.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { pendingRecovery } from '../../storage/binding/locations/changed-storage.ts';
import { rescuer } from '../../storage/binding/migration/operator-recovery.ts';
import { recoverReplica } from './recover-replica.ts';
import { recoverySteps } from './recovery-plan.ts';

/** The steps that would take a running node away. */
const stopping: ReadonlySet<Phase> = new Set([
  'stop',
  'fence',
  'stop-again',
  'rollback-stop',
  'rollback-fence',
  'rollback-stop-again',
]);

/** @param isRunning a reboot or a person may have started the node, whatever the record says */
export function rescueOf(position: Position, isRunning: boolean): 'roll-back' | 'finish' | null {
  const { phase, mode = 'stopped' } = position;
  if (mode === 'live' || phases[phase].node === 'settled') return null;
  if (!isBeforeCutover(position)) {
    // Only the probe is left for a node that runs. One that was started and is gone needs a person.
    if (phases[phase].node === 'started') return isRunning ? 'finish' : null;
    return isRunning && phase !== 'start' && phase !== 'start-back' ? null : 'finish';
  }
  // That rollback stops nothing, and a later attempt checks the group again.
  const isUnfenced = mode === 'stopped' && (phase === 'stop' || phase === 'fence');
  return isRunning && !isUnfenced ? null : 'roll-back';
}

/** Does nothing unless the node needs it. @throws as {@link recoverReplica} */
export async function rescueReplica(context: AgentContext, replica: ReplicaName): Promise<void> {
  const record = await recordStore(context, { replica }).read();
  if (record?.migration == null || phases[record.migration.phase].node === 'settled') return;
  const { id, source, target } = record.migration;
  const paths = [source, target].flatMap(({ uris }) => ownPaths(context.families, uris));
  const isRunning = async () =>
    (await answerOf(context, replica)) !== null ||
    (await context.findHolders(paths, { mayNotLook: 'pass-over', inUse: true })).length > 0;
  const rescue = rescueOf(record.migration, await isRunning());
  if (rescue === null) return;
  const repair = await pendingRecovery(context, record.primary.uris);
  if (repair !== null) throw new Error(repair);

  const name = replicaText(replica);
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
      beforeStep: async (phase) => {
        interruptSteps(replica, id);
        if (stopping.has(phase) && (await isRunning()))
          throw new Error(`${name} is running, so only an operator may continue with ${phase}`);
      },
    },
  );
  const isSealed = (await answerOf(context, replica)) === 'sealed';
  context.log(`${name} is running again${isSealed ? ', but is sealed: unseal it' : ''}`);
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
