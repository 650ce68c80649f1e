/**
 * The interface that rolls out clusters and fleets. It is the same through the HTTP API and through
 * Temporal, so each command is written once.
 */
import type { DeclaredInventory } from '../control/inventory/inventory-file.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { FleetSchedule } from '../schemas/fleet-schedule.ts';
import type { Migrations } from './migrations.ts';
import type { ClusterClient } from './temporal/cluster-client.ts';
import type { FleetClient, StartedFleet } from './temporal/fleet-client.ts';
import type { ScheduleClient } from './temporal/schedule-client.ts';

/** As {@link ClusterClient} documents them. */
export type Clusters = Pick<
  ClusterClient,
  | 'start'
  | 'plan'
  | 'status'
  | 'watch'
  | 'list'
  | 'pause'
  | 'resume'
  | 'approve'
  | 'throttle'
  | 'skip'
  | 'rollback'
  | 'finalize'
  | 'complete'
  | 'abandon'
>;

/** As {@link FleetClient} documents them. */
export type Fleets = Pick<
  FleetClient,
  | 'status'
  | 'watch'
  | 'list'
  | 'pause'
  | 'resume'
  | 'approve'
  | 'throttle'
  | 'stop'
  | 'skip'
  | 'rollback'
  | 'finalize'
  | 'complete'
>;

/** As {@link ScheduleClient} documents them. */
export type Schedules = Pick<
  ScheduleClient,
  'describe' | 'list' | 'pause' | 'resume' | 'trigger' | 'delete'
>;

/** What a schedule is besides the clusters that it rolls out, and their policy. */
export type ScheduleGiven = Omit<FleetSchedule, 'snapshot' | 'policy' | 'requestedBy'>;

export interface ControlPlane {
  readonly migrations: Migrations;
  readonly clusters: Clusters;
  readonly fleets: Fleets;
  readonly schedules: Schedules;
  /** What all rollouts must follow; null: they follow what they are made from. */
  inventory(): Promise<DeclaredInventory | null>;
  /**
   * Starts the rollout of these clusters, which have one policy and one rollout id.
   * @throws as {@link FleetClient.start}
   */
  startFleet(
    fleet: string,
    rollouts: readonly ClusterRollout[],
  ): Promise<StartedFleet & { readonly snapshot: string }>;
  /**
   * Makes the checks of {@link startFleet} that concern all machines, and changes nothing.
   * @throws `agent.duplicate`
   */
  checkFleet?(fleet: string, rollouts: readonly ClusterRollout[]): Promise<void>;
  /** @throws as {@link ScheduleClient.create} */
  createSchedule(given: ScheduleGiven, rollouts: readonly ClusterRollout[]): Promise<void>;
}
