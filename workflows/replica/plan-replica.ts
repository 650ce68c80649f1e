/** Asks an agent what a migration would find; changes nothing. */
import type { Finding, PreflightScope } from '../../activities/contract.ts';
import { contractVersion } from '../../core/ids.ts';
import type { Space } from '../../core/migration/compaction.ts';
import type { WithFreezes } from '../../core/migration/freezes.ts';
import { addOverrides } from '../../core/migration/overrides.ts';
import { firstPhase, stepsFrom, type MigrationMode, type Phase } from '../../core/phases.ts';
import { stopVerdict } from '../../core/raft/stop-verdict.ts';
import type { MigrationInput } from '../../schemas/migration.ts';
import { agentCalls } from '../shared/agent-calls.ts';
import { acceptedBy, groupFinding, sightOf } from './node-checks.ts';

export interface PlanAnswer extends WithFreezes {
  readonly agentId: string;
  readonly findings: readonly Finding[];
  readonly entries: string;
  readonly bytes: number;
  readonly mode: MigrationMode;
  /** The estimate of the used and the reclaimable space. Present only for a compaction. */
  readonly space?: Space;
  /** The steps of a start, in order. */
  readonly steps: readonly Phase[];
}

const downForApproval: Finding = {
  check: 'no wait while stopped',
  ok: true,
  status: 'warning',
  measured: 'the node is down until an operator has approved the proof',
  limit: 'no approval between the stop and the start',
  remedy: 'be ready to approve, or use "--approval none"',
};

const startApproves: Finding = {
  check: 'approval',
  ok: true,
  status: 'warning',
  measured: 'the start counts as the approval, because the upgrade of a program has no cutover',
  limit: 'through the API, the start needs the role approve',
  remedy: 'for a separate approval, use a cluster’s rollout with "shape: binary"',
};

export async function planReplica(
  input: MigrationInput,
  scope: PreflightScope = {},
): Promise<PlanAnswer> {
  const calls = agentCalls(input.host);
  const { agentId } = await calls.ask.ping();
  const request = { ...scope, contractVersion, agentId, replica: input.replica, input };
  const {
    findings: found,
    entries,
    bytes,
    mode,
    space,
  } = await calls.measure.preflight({ ...request, isSingleStart: true });
  const findings = [...found];
  if (mode === 'stopped' && input.policy.approval === 'manual') findings.push(downForApproval);
  if (mode === 'binary' && input.policy.approval === 'manual') findings.push(startApproves);
  if (input.standalone === null) {
    const { replica, source: storage } = input;
    const asked = { contractVersion, agentId, replica, storage, withPeers: true } as const;
    // Ignore an error if the preflight has failed, because its findings name an unreadable record.
    const nodeStatus = await calls.ask.readMember(asked).then(sightOf, (error: unknown) => {
      if (found.every(({ ok }) => ok)) throw error;
    });
    const question = { ...replica, staysUp: mode === 'live', isUnderWay: false, isRollback: false };
    const accepted = acceptedBy(addOverrides(scope, input.policy.allow));
    if (nodeStatus?.hasAdapter)
      findings.push(groupFinding(stopVerdict(nodeStatus, { ...question, ...accepted })));
  }
  return {
    agentId,
    findings,
    entries,
    bytes,
    mode,
    ...(space && { space }),
    steps: stepsFrom(firstPhase[mode], mode),
  };
}
