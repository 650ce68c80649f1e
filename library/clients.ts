/**
 * The package's entry `quorumshift`: the clients that start, watch and steer migrations, by way of
 * Temporal or through the HTTP API, with the types and errors they need. For programs that use the
 * package: the product's own files import each other.
 */
export { ClusterClient } from '../client/temporal/cluster-client.ts';
export type {
  ClusterListing,
  ClusterReportSeen,
  StartedRollout,
} from '../client/temporal/cluster-client.ts';
export type {
  Clusters,
  ControlPlane,
  Fleets,
  ScheduleGiven,
  Schedules,
} from '../client/control-plane.ts';
export { FleetClient } from '../client/temporal/fleet-client.ts';
export type { FleetListing, FleetReport, StartedFleet } from '../client/temporal/fleet-client.ts';
export type { FleetStart } from '../client/rollout-request.ts';
export type { ApiPlace } from '../client/http/api-connection.ts';
export { HttpClusterClient } from '../client/http/http-cluster-client.ts';
export type { PresentClusterRollout } from '../client/http/http-cluster-client.ts';
export { HttpControlPlane } from '../client/http/http-control-plane.ts';
export { HttpFleetClient } from '../client/http/http-fleet-client.ts';
export type { StartFleetRequest } from '../client/http/http-fleet-client.ts';
export { HttpMigrationClient } from '../client/http/http-migration-client.ts';
export { HttpScheduleClient } from '../client/http/http-schedule-client.ts';
export type { CreateScheduleRequest } from '../client/http/http-schedule-client.ts';
export { MachineClient } from '../client/temporal/machine-client.ts';
export { MigrationClient } from '../client/temporal/migration-client.ts';
export type { StartOptions } from '../client/temporal/migration-client.ts';
export type { MigrationRequest } from '../client/migration-request.ts';
export type {
  AcceptedLoss,
  MigrationListing,
  MigrationReport,
  Migrations,
  StartedMigration,
} from '../client/migrations.ts';
export type {
  ClusterRolloutRequest,
  RolloutMemberRequest,
  RolloutPolicyRequest,
} from '../client/rollout-request.ts';
export { ScheduleClient } from '../client/temporal/schedule-client.ts';
export type { FleetScheduleRequest, ScheduleReport } from '../client/temporal/schedule-client.ts';
export type { WatchOptions } from '../client/watch-runs.ts';
export type {
  ClientOptions,
  OperationOptions,
  RunState,
} from '../client/temporal/workflow-calls.ts';
export { hasCode, QuorumshiftError } from '../core/errors.ts';
export type { ErrorCode } from '../core/errors.ts';
export type { ReplicaName } from '../core/ids.ts';
export type { ClusterRollout } from '../schemas/cluster-rollout.ts';
export type { FleetSchedule } from '../schemas/fleet-schedule.ts';
export type { MigrationInput } from '../schemas/migration.ts';
export type { RolloutPolicy } from '../schemas/rollout-policy.ts';
export type { InstanceUris } from '../storage/contracts.ts';
export { connectClient, temporalTarget } from '../worker/temporal/temporal-connection.ts';
export type { TemporalTarget } from '../worker/temporal/temporal-connection.ts';
export type { Accepted, MigrateReplicaResult, MigrationStatus } from '../workflows/messages.ts';
export type { ClusterPlan } from '../workflows/cluster/plan-cluster.ts';
export type { PlanAnswer } from '../workflows/replica/plan-replica.ts';
export type {
  ClusterStatus,
  FleetStatus,
  MigrateClusterResult,
  MigrateFleetResult,
} from '../workflows/messages.ts';
