import { HttpControlPlane } from 'quorumshift/http';

const { migrations } = HttpControlPlane.fromEnvironment();
const replica = { cluster: 'sandbox', member: 'n1' };

const { migrationId, interruption } = await migrations.status(replica);
const run = { replica, migrationId };
// If the workflow was terminated or lost, a new one continues the migration as it was left.
if (interruption) await migrations.resume(run, { ifInterrupted: true });
// A pause outlives its workflow, and a failed step waits for a retry.
for await (const { status, situation } of migrations.watch(run)) {
  if (status?.phase == null || !status.actions.includes('resume')) continue;
  await migrations.resume(run, { lift: situation?.next?.lift ?? [] });
  break;
}
console.log((await migrations.result(run)).outcome);
