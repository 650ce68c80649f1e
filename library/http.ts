/**
 * The entry `quorumshift/http`, and the package `quorumshift-client`. Neither its code nor its
 * types may reach Temporal or a native module, which scripts/http-bundle.mjs checks.
 */
export type { ResultOptions } from '../client/awaited-resume.ts';
export type { ScheduleChange, ScheduleGiven } from '../client/control-plane.ts';
export type {
  CreatedFreeze,
  CreateFreeze,
  Freeze,
  Freezes,
  LiftedFreeze,
} from '../client/freezes/freezes.ts';
export type { ApiPlace } from '../client/http/api-connection.ts';
export type { HttpClusterClient } from '../client/http/http-cluster-client.ts';
export type { PresentClusterRollout } from '../client/http/http-cluster-client.ts';
export { HttpControlPlane } from '../client/http/http-control-plane.ts';
export type { HttpFleetClient } from '../client/http/http-fleet-client.ts';
export type { StartFleetRequest } from '../client/http/http-fleet-client.ts';
export type { HttpFreezeClient } from '../client/http/http-freeze-client.ts';
export type { HttpMigrationClient } from '../client/http/http-migration-client.ts';
export type { HttpMigrationRequest } from '../client/http/http-migration-client.ts';
export type { HttpScheduleClient } from '../client/http/http-schedule-client.ts';
export type { CreateScheduleRequest } from '../client/http/http-schedule-client.ts';
export type { MigrationRequest } from '../client/migration-request.ts';
export type {
  AcceptedLoss,
  MigrationListing,
  MigrationReport,
  Migrations,
  StartedMigration,
} from '../client/migrations.ts';
export type { RolloutPolicyRequest } from '../client/rollout-request.ts';
export type { CallOptions, ClusterRun, FleetRun, MigrationRun } from '../client/run-names.ts';
export type { ScheduleRun, ScheduleRunResult } from '../client/schedules/schedule-run.ts';
export type {
  ClusterListing,
  ClusterReportSeen,
  StartedRollout,
} from '../client/temporal/cluster-client.ts';
export type { FleetListing, FleetReport, StartedFleet } from '../client/temporal/fleet-client.ts';
export type { ScheduleReport } from '../client/temporal/schedule-client.ts';
export type { OperationOptions, RunState } from '../client/temporal/workflow-calls.ts';
export type { WatchOptions } from '../client/watch-runs.ts';
export { hasCode, QuorumshiftError } from '../core/errors.ts';
export type { ErrorCode } from '../core/errors.ts';
export type { ReplicaName } from '../core/ids.ts';
export type { Applied } from '../schemas/http/apply.ts';
export type { FinalReport } from '../schemas/http/report.ts';
export type { InstanceUris } from '../storage/contracts.ts';
export type { ClusterPlan } from '../workflows/cluster/plan-cluster.ts';
export type {
  Accepted,
  ClusterStatus,
  FleetStatus,
  MigrateClusterResult,
  MigrateFleetResult,
  MigrateReplicaResult,
  MigrationStatus,
} from '../workflows/messages.ts';
export type { PlanAnswer } from '../workflows/replica/plan-replica.ts';
