/** The workflows' comparison of a record with a rollout, for clients, which import no workflow. */
export { recordDifference } from '../../workflows/cluster/member-input.ts';
