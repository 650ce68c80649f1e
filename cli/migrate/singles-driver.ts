/**
 * Migrates one or two members with a single migration each, because a rollout stops no member that
 * the quorum needs. They have the ids that a rollout would give them, so the records read the same.
 */
import { isDeepStrictEqual } from 'node:util';

import type { MigrationReport } from '../../client/migrations.ts';
import { MigrationClient } from '../../client/temporal/migration-client.ts';
import { hasCode } from '../../core/errors.ts';
import { replicaView } from '../../core/view/replica-view.ts';
import type { RolloutMember } from '../../schemas/cluster-rollout.ts';
import {
  memberAttemptOf,
  memberInput,
  memberMigrationId,
} from '../../workflows/cluster/member-input.ts';
import { findingLines } from '../text/plan-text.ts';
import { watchedReplica } from '../watch/watched-replica.ts';
import { memberNews, waitNews } from './migrate-text.ts';
import {
  failedStartReason,
  hasFailedToStart,
  rollbackReason,
  rollingBackOnce,
  type Decision,
  type Driven,
  type Driver,
  type Standing,
} from './rollout-driver.ts';

export function singlesDriver({
  clientOptions,
  rollout,
  records,
  undoesFailedStart,
}: Driven): Driver {
  const client = new MigrationClient(clientOptions);
  const rollBack = rollingBackOnce(client);
  const { cluster, rolloutId, policy } = rollout;
  const specs = rollout.members.filter(
    ({ source, target }) => policy.compact === true || !isDeepStrictEqual(source, target),
  );
  const attemptOf = (id: string | null = null) => memberAttemptOf(id, rolloutId)?.attempt ?? 0;

  function inputOf(spec: RolloutMember, attempt: number) {
    const migrationId = memberMigrationId({ rolloutId, step: 'storage', attempt });
    const input = memberInput({ rollout, spec, step: 'storage', migrationId });
    return { ...input, policy: { ...input.policy, approval: 'none' as const } };
  }

  async function reportOf({ member }: RolloutMember): Promise<MigrationReport | null> {
    try {
      const report = await client.status({ cluster, member });
      return attemptOf(report.migrationId) > 0 ? report : null;
    } catch (error) {
      if (hasCode(error, 'migration.not-found')) return null;
      throw error;
    }
  }

  const recordOf = async (spec: RolloutMember) =>
    (await records()).find(({ member }) => member === spec.member);

  /** `soaking` lets the next member begin. */
  async function advanceOne(
    spec: RolloutMember,
    report: MigrationReport | null,
    decision: Decision | null,
  ) {
    if (report?.run !== 'running') {
      const { state, migrationId } = (await recordOf(spec)) ?? {};
      if (state === 'finalized' || (state !== 'open' && decision === 'rollback')) return 'ended';
      if (report !== null) return 'stuck';
      await client.start(inputOf(spec, attemptOf(migrationId) + (state === 'open' ? 0 : 1)));
      return 'working';
    }
    const { actions, waiting } = replicaView(report);
    const isAsked = decision === 'rollback' && actions.includes('rollback');
    if (isAsked && (await rollBack(report, rollbackReason))) return 'working';
    const isDown = undoesFailedStart && hasFailedToStart(report);
    if (isDown && (await rollBack(report, failedStartReason))) return 'working';
    if (watchedReplica(report).needsOperator) return 'stuck';
    if (decision === 'rollback') return 'working';
    if (waiting?.kind === 'finalize') return 'soaked';
    return waiting?.kind === 'soak' ? 'soaking' : 'working';
  }

  return {
    async plan() {
      const members = await Promise.all(
        specs.map(async (spec) => ({
          member: spec.member,
          ...(await client.plan(inputOf(spec, 1))),
        })),
      );
      const lines = members.flatMap(({ member, findings }) => [
        `${member}:`,
        ...findingLines(findings, false),
      ]);
      const isRefused = members.some(({ findings }) => findings.some(({ ok }) => !ok));
      return { plan: { members }, text: lines.join('\n'), isRefused };
    },

    async advance(decision): Promise<Standing> {
      const news: string[] = [];
      const soaking: string[] = [];
      let hasSoaked = true;
      for (const spec of decision === 'rollback' ? specs.toReversed() : specs) {
        const { member } = spec;
        const report = await reportOf(spec);
        const view = report && replicaView(report);
        if (view) news.push(...memberNews({ ...view, member }), ...waitNews(null, report.failure));
        const state = await advanceOne(spec, report, decision);
        const sinceMs = view?.waiting?.sinceMs;
        if (state === 'stuck' || state === 'working') return { state, news, sinceMs };
        if (state !== 'ended') soaking.push(member);
        hasSoaked &&= state !== 'soaking';
      }
      const [member] = soaking;
      if (member === undefined) return { state: 'ended', news };
      const isDue = decision === 'finalize' || (hasSoaked && policy.finalize !== 'manual');
      if (isDue) await client.finalize({ cluster, member });
      return { state: hasSoaked && !isDue ? 'soaked' : 'working', news };
    },

    isComplete: async () =>
      (await records()).filter(({ state }) => state === 'finalized').length === specs.length,

    async resume(decision) {
      for (const spec of specs) {
        const report = await reportOf(spec);
        if (report === null) continue;
        if (report.run === 'running') {
          if (watchedReplica(report).needsOperator) await client.resume(report.replica);
          continue;
        }
        const { state } = (await recordOf(spec)) ?? {};
        if (state === 'finalized' || (state !== 'open' && decision === 'rollback')) continue;
        await client.start(
          inputOf(spec, attemptOf(report.migrationId) + (state === 'open' ? 0 : 1)),
        );
      }
    },
  };
}
