/** The ids given to `patched`. Only a history that has one keeps its call in place. */
import { readdirSync, readFileSync } from 'node:fs';

/** Those of the latest release. */
export const releasedIds: readonly string[] = `
  abandon-unread amended-in-fleet availability cancel-is-reported cluster-notices cluster-rules-2
  cluster-rules-3 cluster-rules-4 cluster-rules-5 counted-step-downs early-rollback-is-paused
  ends-while-found failed-member-is-found failed-member-waits failed-preflight-is-kept
  fleet-rules-2 fleet-rules-3 found-member-is-asked hold-stays-shown impossible-transfer
  late-runs-are-counted late-runs-are-missed later-failure-is-kept limit-is-removed
  loss-counts-once lost-clusters-are-adopted missing-configuration moved-already orphan-notices
  pause-is-listed permission-lapses plan-checks-group program-rules recall-is-retried
  recalled-member-ends refusal-after-comparison rejoining-members replica-audit
  reports-handed-over resume-paused-members retry-needs-slot reverted-setting
  rollback-ends-failure signals-in-batches signed-orders signed-plan slot-is-named
  turn-after-failure unfollowed-clusters unstopped-leader waits-in-fleets wave-asks-once
  wave-is-kept witnesses`
  .trim()
  .split(/\s+/);

/** Each needs a race that only the simulator has produced. */
export const releasedWithoutHistory: readonly string[] = [
  'ends-while-found',
  'refusal-after-comparison',
];

export function patchIdsOfToday(): string[] {
  const ids = readdirSync('workflows', { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('/rules.ts'))
    .flatMap(
      (file) => readFileSync(`workflows/${file}`, 'utf8').match(/(?<=patched\(')[^']+/g) ?? [],
    );
  return [...new Set(ids)].toSorted();
}

interface StoredEvent {
  readonly markerRecordedEventAttributes?: {
    readonly details: Record<string, { readonly payloads: readonly { readonly data: string }[] }>;
  };
}

export function patchIdsIn(history: string): string[] {
  const { events }: { events: StoredEvent[] } = JSON.parse(history);
  return events
    .flatMap((event) => event.markerRecordedEventAttributes?.details['patch-data']?.payloads ?? [])
    .map(({ data }): { id: string } => JSON.parse(Buffer.from(data, 'base64').toString()))
    .map(({ id }) => id);
}
