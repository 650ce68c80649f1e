import { describe, expectTypeOf, test } from 'vitest';
import type { z } from 'zod';

import type { MigrationReport } from '../../client/migrations.ts';
import type { ClusterReportSeen } from '../../client/temporal/cluster-client.ts';
import type { FleetReport } from '../../client/temporal/fleet-client.ts';
import type { ScheduleReport } from '../../client/temporal/schedule-client.ts';
import type { ClusterView } from '../../core/view/cluster-view.ts';
import type { FleetView } from '../../core/view/fleet-view.ts';
import type { ReplicaView } from '../../core/view/replica-view.ts';
import type { migrationSchema, planSchema } from '../../schemas/http/migration.ts';
import type { clusterSchema, fleetSchema } from '../../schemas/http/rollout.ts';
import type { scheduleSchema } from '../../schemas/http/schedule.ts';
import type { PlanAnswer } from '../../workflows/replica/plan-replica.ts';

/** `/status/view/proof`, … of every field, through arrays. */
type Paths<Value, Above extends string = ''> = Value extends readonly (infer Item)[]
  ? Paths<Item, Above>
  : Value extends object
    ? string extends keyof Value
      ? Above
      : {
          [Key in keyof Value & string]:
            | `${Above}/${Key}`
            | Paths<NonNullable<Value[Key]>, `${Above}/${Key}`>;
        }[keyof Value & string]
    : never;

/** What is known, and left out of the answer. */
type LeftOut<Known, Schema extends z.ZodType> = Exclude<Paths<Known>, Paths<z.output<Schema>>>;

// The compiler proves these: an answer's schema drops in silence what it does not name.
describe('an answer of the API has every field', () => {
  test('of migrations and plans', () => {
    expectTypeOf<LeftOut<MigrationReport, typeof migrationSchema>>().toBeNever();
    expectTypeOf<LeftOut<PlanAnswer, typeof planSchema>>().toBeNever();
  });

  test('of summaries', () => {
    expectTypeOf<LeftOut<{ summary: ReplicaView }, typeof migrationSchema>>().toBeNever();
    expectTypeOf<LeftOut<{ summary: ClusterView }, typeof clusterSchema>>().toBeNever();
    expectTypeOf<LeftOut<{ summary: FleetView }, typeof fleetSchema>>().toBeNever();
  });

  test('of rollouts and schedules', () => {
    expectTypeOf<LeftOut<ClusterReportSeen, typeof clusterSchema>>().toBeNever();
    expectTypeOf<LeftOut<FleetReport, typeof fleetSchema>>().toBeNever();
    expectTypeOf<LeftOut<ScheduleReport, typeof scheduleSchema>>().toBeNever();
  });
});
