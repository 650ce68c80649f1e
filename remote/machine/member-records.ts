/** Reads what a rollout has done on this machine from its journals, which outlive workflows. */
import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { recordStore, type AgentContext } from '../../activities/agent-context.ts';
import { Sealed } from '../../activities/members/adapters/member-adapter.ts';
import { fileBytes } from '../../activities/preflight/state-size.ts';
import { replicaText } from '../../core/ids.ts';
import { quiet } from '../../core/log.ts';
import type { ClusterRollout, RolloutMember } from '../../schemas/cluster-rollout.ts';
import { ownPaths } from '../../storage/binding/fences/parking.ts';
import { rescuer } from '../../storage/binding/migration/operator-recovery.ts';
import { readJournal, type JournalLine } from '../../storage/binding/record/journal.ts';
import { readAgentConfig } from '../../worker/agent/agent-configuration.ts';
import { agentContext } from '../../worker/agent/configured-agent.ts';
import { rolloutIdOf } from '../../workflows/cluster/member-input.ts';
import { agentConfigFile, type MemberRecord } from '../contract.ts';

export async function memberRecords(rollout: ClusterRollout): Promise<MemberRecord[]> {
  const context = await agentContext(await readAgentConfig(agentConfigFile), quiet);
  const own = rollout.members.filter(({ host }) => host === context.config.host);
  return Promise.all(own.map((spec) => memberRecord(context, rollout, spec)));
}

const idOf = (line: JournalLine) => String(line['endedMigration'] ?? line['migration']);

async function memberRecord(
  context: AgentContext,
  { cluster, rolloutId, policy }: ClusterRollout,
  { member, source, target }: RolloutMember,
): Promise<MemberRecord> {
  const { files, families } = context;
  const replica = { cluster, member };
  const store = recordStore(context, { replica });
  const record = await store.read();
  const journal = await readJournal(files, store.directory.journal);
  const lines = journal.filter((line) => rolloutIdOf(idOf(line)) === rolloutId);
  const newest = [record?.migration?.id, record?.lastEnded?.id];
  const migrationId = newest.find((id) => rolloutIdOf(id ?? '') === rolloutId) ?? null;
  const last = lines.filter((line) => idOf(line) === migrationId);
  const uris = migrationId === null || record === null ? source : record.primary.uris;
  const ended = record?.lastEnded?.id === migrationId ? record.lastEnded.result : 'open';
  const vaultDb = context.config.replicas[replicaText(replica)]?.vaultDb;
  const compacted = policy.compact === true && vaultDb !== undefined ? [vaultDb] : [];
  const paths = [source, target ?? source]
    .flatMap((one) => ownPaths(families, one))
    .concat(compacted);
  const proofs = last.flatMap(({ info }) => (info as { proof?: string } | undefined)?.proof ?? []);
  const answer = await context
    .memberAdapter(replica)
    ?.view()
    .catch((error: unknown) => error);
  return {
    member,
    migrationId,
    state: migrationId === null ? 'untouched' : ended,
    isRescued: last.some(({ event, by }) => event === 'decide-rollback' && by === rescuer),
    isSealed: answer instanceof Sealed,
    storage: families.familyOf(uris).name,
    bytes: await fileBytes(files, [...ownPaths(families, uris), ...compacted]),
    downtimeMs: downtimeMs(lines, ended === 'open' ? Date.now() : null),
    proof: proofs.at(-1) ?? null,
    kept: [context.config.stateDir, ...new Set((await Promise.all(paths.map(keptBeside))).flat())],
  };
}

/**
 * The sum of the times from a stop hook's beginning to the end of the next probe.
 * @param nowMs ends the time of a server that is still down; null if its migration has ended
 */
function downtimeMs(lines: readonly JournalLine[], nowMs: number | null): number {
  let sum = 0;
  let sinceMs: number | null = null;
  for (const { event, phase, step, at } of lines) {
    const atMs = Date.parse(String(at));
    if (event === 'begin') {
      if (phase === 'stop' || phase === 'rollback-stop') sinceMs ??= atMs;
    } else if (sinceMs !== null && (step === 'probe' || step === 'probe-back')) {
      sum += atMs - sinceMs;
      sinceMs = null;
    }
  }
  return sinceMs === null || nowMs === null ? sum : sum + nowMs - sinceMs;
}

async function keptBeside(path: string): Promise<string[]> {
  const names = await readdir(dirname(path)).catch(() => []);
  const kept = names.filter((name) => name.startsWith(`${basename(path)}.quorumshift-`));
  return kept.map((name) => join(dirname(path), name));
}
