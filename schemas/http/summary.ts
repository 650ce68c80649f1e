/** The view of a run (core/view/), which the API sends as `summary`. */
import { z } from 'zod';

import { phaseNames } from '../../core/phases.ts';
import { tones } from '../../core/view/headlines.ts';
import { interruptionCauses } from '../../core/view/interruption.ts';
import { stepStates } from '../../core/view/replica-steps.ts';
import { holdSchema } from '../decision.ts';
import { gateFields } from '../gates.ts';
import { migrationModeSchema } from '../migration.ts';

const count = z.number().int();
const phase = z.enum(phaseNames);
const text = z.string().nullable();
const moment = z.number().nullable().describe('milliseconds since 1970');

export const stepOutcomeSchema = z.enum(['done', 'held', 'different', 'lost', 'stale']);

export const headline = z
  .object({
    state: z.string().describe('a stage, an outcome, or `waiting-<kind>`'),
    text: z.string(),
    tone: z.enum(tones),
  })
  .meta({ id: 'Headline' });

export const insteadSchema = z
  .literal('rollback')
  .exactOptional()
  .describe('the request that avoids an offered loss, if a repair and a resume do not');

const wait = z
  .object({
    kind: z.string(),
    reason: z.string(),
    remedy: z.string(),
    instead: insteadSchema,
    code: z.string().exactOptional(),
    sinceMs: moment,
    endsMs: z.number().exactOptional().describe('of a soak: the earliest time of its end'),
  })
  .meta({ id: 'Wait' });

export { holdSchema };

export const interruptionSchema = z
  .object({
    cause: z.enum(interruptionCauses),
    down: z.array(z.string()).describe('the replicas whose nodes are stopped'),
    unchecked: z
      .array(z.string())
      .nullable()
      .describe('the replicas whose agents have not answered; null if the replicas are unknown'),
    hold: holdSchema.nullable(),
    next: z.string().describe('the command that continues it'),
  })
  .meta({ id: 'Interruption', description: 'the run has no workflow, and a resume continues it' });

const progress = z
  .object({ percent: z.number().nullable(), leftMs: z.number().nullable(), text: z.string() })
  .meta({ id: 'ProgressSummary' });

export const tallySchema = z
  .object({
    pending: count,
    moving: count,
    soaking: count,
    failed: count,
    finalized: count,
    partly: count,
    rolledBack: count,
    skipped: count,
  })
  .meta({ id: 'Tally', description: 'the number of clusters in each state' });

export const spaceSchema = z
  .object({
    usedBytes: count,
    reclaimableBytes: count,
    refilledBytes: count
      .exactOptional()
      .describe('the reclaimable part that writes soon take again'),
    workMs: count
      .exactOptional()
      .describe('the time between the stop and the start on this machine, without a throttle'),
  })
  .meta({ id: 'Space', description: 'an estimate, made only for a compaction' });

export const effectSchema = z
  .object({
    downtimeMs: z.number().exactOptional().describe('from the stop to the passed probe'),
    freedBytes: count.exactOptional(),
    pendingBytes: count.exactOptional().describe('freed once the old copy is deleted'),
    bytesBefore: count.exactOptional().describe('the disk space of the old copy at the cutover'),
    bytesAfter: count.exactOptional().describe('that of the new copy'),
  })
  .meta({ id: 'Effect', description: 'of several members: the sums, and the longest downtime' });

const runFields = {
  ...gateFields,
  effect: effectSchema.exactOptional(),
  headline,
  outcome: text,
  unanswered: text.describe('why the other fields are empty'),
  from: text,
  to: text,
  policy: z.array(z.object({ name: z.string(), value: z.string() })),
  bytesPerSecond: z.number().nullable().describe('the current throttle'),
  waiting: wait.nullable(),
  actions: z.array(z.string()).describe('the requests that would have an effect now'),
  next: text.describe('the command that lets it continue'),
  notes: z.array(z.string()).exactOptional().describe('the situation, where the wait omits it'),
};

export const migrationSummarySchema = z
  .object({
    ...runFields,
    mode: migrationModeSchema.nullable(),
    phase: phase.nullable(),
    progress: progress.nullable(),
    steps: z.array(
      z.object({
        phase,
        text: z.string(),
        state: z.enum(stepStates),
        startedMs: moment,
        endedMs: moment,
        outcome: stepOutcomeSchema.nullable(),
      }),
    ),
    soakEndsMs: moment,
  })
  .meta({ id: 'MigrationSummary' });

const memberFields = { member: z.string(), host: z.string() };

export const clusterSummarySchema = z
  .object({
    ...runFields,
    members: z.array(
      z.object({
        ...memberFields,
        headline,
        from: text,
        to: text,
        inUse: text.describe('the storage that it uses now; null if that is unknown'),
        phase: phase.nullable(),
        direction: z.literal('back').exactOptional().describe('present while it copies back'),
        progress: progress.nullable(),
        waiting: wait.nullable(),
        reason: text,
        effect: effectSchema.exactOptional(),
        soakEndsMs: moment,
      }),
    ),
    moved: count,
    soakEndsMs: moment,
  })
  .meta({ id: 'ClusterSummary' });

const fleetCluster = z.object({
  cluster: z.string(),
  headline,
  reason: text,
  moved: z.object({ members: count, of: count }).nullable(),
  members: z.array(z.object({ ...memberFields, headline: headline.nullable() })),
  canSkip: z.boolean(),
});

export const fleetSummarySchema = z
  .object({
    ...runFields,
    total: count,
    counts: tallySchema.nullable(),
    waves: z.array(
      z.object({
        name: z.string(),
        first: count,
        last: count,
        headline,
        isCurrent: z.boolean(),
        clusters: z.array(fleetCluster).describe('the first 200 of the fleet, and open ones'),
      }),
    ),
  })
  .meta({ id: 'FleetSummary' });
