/** Asks an agent what a migration would find; changes nothing. */
import type { Finding, PreflightScope } from '../../activities/contract.ts';
import { contractVersion } from '../../core/ids.ts';
import { firstPhase, stepsFrom, type MigrationMode, type Phase } from '../../core/phases.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { agentCalls } from '../shared/agent-calls.ts';

export interface PlanAnswer {
  readonly agentId: string;
  readonly findings: readonly Finding[];
  readonly entries: string;
  readonly bytes: number;
  readonly mode: MigrationMode;
  /** The steps of a start, in order. */
  readonly steps: readonly Phase[];
}

export async function planReplica(
  input: MigrationInput,
  scope: PreflightScope = {},
): Promise<PlanAnswer> {
  const calls = agentCalls(input.host);
  const { agentId } = await calls.ask.ping();
  const request = { ...scope, contractVersion, agentId, replica: input.replica, input };
  const { findings, entries, bytes, mode } = await calls.measure.preflight(request);
  return { agentId, findings, entries, bytes, mode, steps: stepsFrom(firstPhase[mode], mode) };
}
