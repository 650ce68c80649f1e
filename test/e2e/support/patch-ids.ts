/** The ids given to `patched`. Only a history that has one keeps its call in place. */
import { readdirSync, readFileSync } from 'node:fs';

/** Each needs a race or a long wait that only the simulator has produced. */
export const racesWithoutHistory: readonly string[] = [
  'ends-while-found',
  'failed-rollback-lasts',
  'gone-until-reached',
  'held-failure-stands',
  'held-node-is-reported',
  'interrupted-stop',
  'lifted-pause-settles',
  'needless-run-ends',
  'node-in-doubt',
  'pause-keeps-failure',
  'probed-soak',
  'refusal-after-comparison',
  'revert-ends-wait',
  'rollback-counts-once',
  'rollback-keeps-pause',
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
