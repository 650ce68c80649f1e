/** Finds the migrations that machines have open and no workflow runs. Changes nothing. */
import type { Client } from '@temporalio/client';
import pLimit from 'p-limit';

import type { HostedReplica } from '../../activities/contract.ts';
import { fail } from '../../core/errors.ts';
import { replicaText, replicaWorkflowId, rolloutIdOf, type ReplicaName } from '../../core/ids.ts';
import { isInTransition, type Phase } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { MachineClient } from './machine-client.ts';
import { runState, WorkflowCalls, type ClientOptions } from './workflow-calls.ts';

export interface Orphan {
  readonly host: string;
  readonly replica: ReplicaName;
  readonly migrationId: string;
  readonly phase: Phase | null;
  /** How its workflow ended; `unknown` if Temporal has none. */
  readonly workflow: string;
  /**
   * The migration's input, from the machine's record. Null if the agent is of an earlier release,
   * or names an input that is not this replica's.
   */
  readonly input: MigrationInput | null;
}

const describedAtOnce = 16;

/**
 * Finds the migrations that are open on the machines but have no running workflow.
 * @returns also why a machine or a record could not be read
 * @throws `control.no-worker`
 */
export async function orphanedMigrations(
  options: ClientOptions,
  hosts: readonly string[],
): Promise<{ orphans: Orphan[]; problems: string[] }> {
  const calls = new WorkflowCalls(options);
  const asked = await new MachineClient(options.client).replicas(hosts, { withInputs: true });
  const all = asked.flatMap(({ host, answer }) => (answer ?? []).map((one) => ({ ...one, host })));
  const found = await pLimit(describedAtOnce).map(all, async (one): Promise<Orphan[]> => {
    const { host, replica, migrationId, phase } = one;
    if (migrationId === null) return [];
    const run = await calls.describe(replicaWorkflowId(replica));
    const isIts = run !== null && run.memo?.['migrationId'] === migrationId;
    const workflow = isIts ? runState(run.status.name) : 'unknown';
    if (workflow === 'running') return [];
    return [{ host, replica, migrationId, phase, workflow, input: ownInput(host, one) }];
  });
  const problems = [
    ...asked.flatMap(({ host, problem }) => (problem === null ? [] : `${host}: ${problem}`)),
    ...all.flatMap(({ host, replica, problem }) =>
      problem === null ? [] : `${replicaText(replica)} on ${host}: ${problem}`,
    ),
  ];
  return { orphans: found.flat(), problems };
}

/**
 * Asks a machine for the input of a replica's open migration.
 * @param options.isAlone an operator continues it without its rollout, even in transition
 * @throws `agent.unreachable`, `control.no-worker`, `migration.illegal-action`
 */
export async function recordedInput(
  client: Client,
  host: string,
  replica: ReplicaName,
  { isAlone = false } = {},
): Promise<MigrationInput> {
  const [asked] = await new MachineClient(client).replicas([host], { withInputs: true });
  if (!asked?.answer) throw fail('agent.unreachable', { host, reason: asked?.problem ?? '' });
  const name = replicaText(replica);
  const found = asked.answer.find((one) => replicaText(one.replica) === name);
  const rolloutId = rolloutIdOf(found?.migrationId ?? '');
  if (!isAlone && found !== undefined && isLeftByRollout(found)) {
    throw fail('migration.illegal-action', {
      action: 'resume',
      replica: name,
      required: 'a member in transition needs its rollout',
      actual: `it has no workflow, so resume its cluster or fleet, or start that again with the id ${rolloutId}`,
    });
  }
  const input = found && ownInput(host, found);
  if (input) return input;
  const actual = found?.migrationId
    ? `its agent does not report the input, so run "resume ${name} --from-record" there`
    : (found?.problem ?? 'it has none');
  const required = `machine ${host} must have an open migration of it`;
  throw fail('migration.illegal-action', { action: 'resume', replica: name, required, actual });
}

/** Alone, such a member could wait for its rollout's approval while its node is down (AVAIL-5). */
export function isLeftByRollout({
  migrationId,
  phase,
}: Pick<HostedReplica, 'migrationId' | 'phase'>): boolean {
  return rolloutIdOf(migrationId ?? '') !== null && isInTransition(phase);
}

/** Returns the input if it is that of this record, because a machine speaks only for itself. */
export function ownInput(
  host: string,
  { input, migrationId, replica }: Pick<HostedReplica, 'input' | 'migrationId' | 'replica'>,
): MigrationInput | null {
  const isOwn =
    input?.host === host &&
    input.migrationId === migrationId &&
    replicaText(input.replica) === replicaText(replica);
  return isOwn ? input : null;
}
