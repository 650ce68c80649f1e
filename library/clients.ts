/**
 * The package's entry `quorumshift`: the clients that start, watch and steer migrations, by way of
 * Temporal or through the HTTP API, with the types and errors they need. For programs that use the
 * package: the product's own files import each other.
 */
export * from './http.ts';
export type { Clusters, ControlPlane, Fleets, Schedules } from '../client/control-plane.ts';
export { FreezeClient } from '../client/freezes/freeze-client.ts';
export type { FreezeClientOptions } from '../client/freezes/freeze-client.ts';
export type {
  ClusterRolloutRequest,
  FleetStart,
  RolloutMemberRequest,
} from '../client/rollout-request.ts';
export { ClusterClient } from '../client/temporal/cluster-client.ts';
export { FleetClient } from '../client/temporal/fleet-client.ts';
export { MachineClient } from '../client/temporal/machine-client.ts';
export { MigrationClient } from '../client/temporal/migration-client.ts';
export type { StartOptions } from '../client/temporal/migration-client.ts';
export { ScheduleClient } from '../client/temporal/schedule-client.ts';
export type { FleetScheduleRequest } from '../client/temporal/schedule-client.ts';
export type { ClientOptions } from '../client/temporal/workflow-calls.ts';
export type { ClusterRollout } from '../schemas/cluster-rollout.ts';
export type { FleetSchedule } from '../schemas/fleet-schedule.ts';
export type { MigrationInput } from '../schemas/migration.ts';
export type { RolloutPolicy } from '../schemas/rollout-policy.ts';
export { connectClient } from '../worker/temporal/temporal-connection.ts';
export type { TemporalTarget } from '../worker/temporal/temporal-connection.ts';
