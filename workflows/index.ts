/** The workflows of this product, by the names under which they are started. */
export { groupLease } from './group/workflow.ts';
export { migrateCluster } from './cluster/workflow.ts';
export { migrateFleet } from './fleet/workflow.ts';
export { migrateReplica } from './replica/workflow.ts';
export { planCluster } from './cluster/plan-cluster.ts';
export { planReplica } from './replica/plan-replica.ts';
export { checkGates } from './shared/gate-calls.ts';
export { checkPinned } from './questions/check-pinned.ts';
export { keepHold, pauseOnMachines } from './questions/keep-hold.ts';
export {
  listMachineReplicas,
  listReplicaJournal,
  listReplicaProofs,
  readMachines,
  readReplicaLatency,
  readReplicaProof,
} from './questions/read-machines.ts';
export { readRecords, recallRuns } from './questions/recall-runs.ts';
export { scheduledFleet } from './schedule/scheduled-fleet.ts';
export { watchSchedule } from './schedule/watch-schedule.ts';
