/** The text that `quorumshift recover` prints before it acts, and when it ends. */
import pc from 'picocolors';

import { remedyFor } from '../../core/error-registry.ts';
import type { QuorumshiftError } from '../../core/errors.ts';
import { replicaText } from '../../core/ids.ts';
import { rollbackStart, type Phase } from '../../core/phases.ts';
import { instanceText } from '../../core/text/instance-text.ts';
import type { BindingRecord } from '../../schemas/binding-record.ts';
import { ownReader } from '../../storage/os/own-reader.ts';
import { needsApproval } from '../../worker/recovery/recovery-plan.ts';
import { launcherConfig } from '../migrate/text/advice.ts';
import { recoverCommand } from './request-text.ts';
import { phaseText, recordLines } from './record-text.ts';

export interface ShownPlan {
  readonly record: BindingRecord;
  readonly steps: readonly Phase[];
  readonly obstacles: readonly QuorumshiftError[];
  readonly isPaused: boolean;
  /** The agent's configuration. */
  readonly config: string;
}

const migrateAgain = 'run your "migrate" command again';

export function recoveryPlanText(plan: ShownPlan): string {
  const { record, steps, obstacles, isPaused } = plan;
  const { migration } = record;
  const lines = [...recordLines(record, null), ''];
  if (steps.length > 0) {
    lines.push(pc.bold('Without Temporal, the recovery would:'));
    lines.push(
      ...steps.map(
        (phase, i) =>
          `${String(i + 1).padStart(3)}  ${phaseText(phase, plan.record.migration?.direction)}`,
      ),
    );
  }
  if (isPaused) lines.push('The migration is paused. The recovery ignores the pause.');
  const isApprovedLater = migration !== null && steps.indexOf('swap') > 0;
  if (isApprovedLater && needsApproval(migration)) {
    lines.push(
      'The recovery stops before the cutover, and prints the proof that you must approve.',
    );
  }
  for (const { message, definition } of obstacles) {
    lines.push(
      `${pc.red('refused')}  ${message}`,
      `         what to do: ${remedyFor(definition, ownReader())}`,
    );
  }
  if (steps.length > 0) lines.push(...otherWays(plan));
  const next = obstacles.length === 0 ? ' To make these changes, add --yes.' : '';
  lines.push(`Nothing was changed.${next}`);
  return lines.join('\n');
}

/** The other actions that are safe in this state. */
function otherWays({ record: { replica, migration }, steps, config }: ShownPlan): string[] {
  const restart = launcherConfig() === undefined ? 'restart Temporal and the agent' : migrateAgain;
  const lines = [`Or ${restart}, and the migration continues from here.`];
  const back = migration === null ? null : rollbackStart(migration);
  if (back !== null && back !== steps[0]) {
    lines.push(`Or roll back to the source: ${recoverCommand(replica, config, '--rollback')}`);
  }
  return lines;
}

/** @param hasActed false if there was nothing to do */
export function recoveredText(record: BindingRecord, config: string, hasActed = false): string {
  const { replica, migration, lastEnded, primary } = record;
  const name = replicaText(replica);
  const result = hasActed ? recoveryResult(record) : 'needs no recovery';
  const lines = [`${name} ${result}: it is on ${instanceText(primary.uris)}`];
  if (migration !== null) {
    const how = launcherConfig() === undefined ? ', which needs Temporal' : `, so ${migrateAgain}`;
    lines.push(`Its source is kept until the migration is finalized${how}.`);
    if (rollbackStart(migration) !== null) {
      lines.push(`To roll back without Temporal: ${recoverCommand(replica, config, '--rollback')}`);
    }
  } else if (lastEnded !== null) {
    lines.push(`Migration ${lastEnded.id} has ended: ${lastEnded.result}.`);
  }
  return lines.join('\n');
}

function recoveryResult({ migration, lastEnded }: BindingRecord): string {
  if (migration === null && lastEnded?.result === 'rolled-back') return 'was rolled back';
  return migration?.phase === 'soak' ? 'was migrated, and is in its soak' : 'was recovered';
}
