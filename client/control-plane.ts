/**
 * The interface that rolls out clusters and fleets. It is the same through the HTTP API and through
 * Temporal, so each command is written once.
 */
import type { DeclaredInventory } from '../control/inventory/inventory-file.ts';
import type { Selection } from '../control/rollouts/rollout-input.ts';
import type { WithFreezes } from '../core/migration/freezes.ts';
import type { ClusterRollout } from '../schemas/cluster-rollout.ts';
import type { FleetSchedule } from '../schemas/fleet-schedule.ts';
import type { Migrations } from './migrations.ts';
import type { ClusterClient } from './temporal/cluster-client.ts';
import type { FleetClient, StartedFleet } from './temporal/fleet-client.ts';
import type { ScheduleClient } from './temporal/schedule-client.ts';

/** Controls the rollouts of clusters. The methods are documented in {@link ClusterClient}. */
export type Clusters = Pick<
  ClusterClient,
  | 'start'
  | 'plan'
  | 'status'
  | 'watch'
  | 'list'
  | 'pause'
  | 'resume'
  | 'allow'
  | 'passGate'
  | 'approve'
  | 'throttle'
  | 'skip'
  | 'rollback'
  | 'finalize'
  | 'abandon'
>;

/** Controls the rollouts of fleets. The methods are documented in {@link FleetClient}. */
export type Fleets = Pick<
  FleetClient,
  | 'status'
  | 'watch'
  | 'list'
  | 'pause'
  | 'resume'
  | 'allow'
  | 'passGate'
  | 'approve'
  | 'throttle'
  | 'stop'
  | 'skip'
  | 'rollback'
  | 'finalize'
  | 'abandon'
>;

/** Controls schedules. The methods are documented in {@link ScheduleClient}. */
export type Schedules = Pick<
  ScheduleClient,
  'describe' | 'list' | 'pause' | 'resume' | 'trigger' | 'start' | 'result' | 'delete'
>;

/** The settings of a schedule, apart from its clusters and their policy. */
export type ScheduleGiven = Omit<FleetSchedule, 'snapshot' | 'policy' | 'requestedBy' | 'signed'>;

/** How a schedule's clusters were chosen. */
export interface ScheduleSource {
  readonly selection: Selection;
  /** Whether the clusters come from an inventory file instead of the stored inventory. */
  readonly isFromFile: boolean;
}

/** The settings to change in a schedule. An absent setting stays as it is. */
export interface ScheduleChange extends Partial<Omit<ScheduleGiven, 'schedule'>> {
  readonly policy?: FleetSchedule['policy'];
  readonly selection?: Selection;
  /** Overrides that are added to the policy's overrides. */
  readonly allow?: NonNullable<FleetSchedule['policy']['allow']>;
}

export interface ControlPlane {
  readonly migrations: Migrations;
  readonly clusters: Clusters;
  readonly fleets: Fleets;
  readonly schedules: Schedules;
  /**
   * The inventory that all rollouts must follow. If null, each rollout follows the inventory that
   * it was built from.
   */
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
   * Runs the checks of {@link startFleet} that concern all machines, and changes nothing.
   * @returns the freezes of the clusters
   * @throws `agent.duplicate`
   */
  checkFleet(fleet: string, rollouts: readonly ClusterRollout[]): Promise<WithFreezes | void>;
  /**
   * Pins the rollouts' configuration, and creates a schedule that runs it.
   * @throws as {@link ScheduleClient.create}
   */
  createSchedule(
    given: ScheduleGiven,
    rollouts: readonly ClusterRollout[],
    source?: ScheduleSource,
  ): Promise<void>;
}
