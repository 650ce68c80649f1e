import { hasCode, HttpControlPlane } from 'quorumshift/http';

const { migrations } = HttpControlPlane.fromEnvironment();
const replica = { cluster: 'sandbox', member: 'n1' };

// If the workflow was terminated or lost, a new one continues from the machine's record.
const run = await migrations.resumeFromRecord(replica).catch(async (error: unknown) => {
  if (!hasCode(error, 'migration.illegal-action')) throw error;
  const last = await migrations.status(replica);
  if (last.outcome === 'finalized' || last.outcome === 'rolled-back') return last;
  throw error;
});
// A pause outlives its workflow, and a failed step waits for a retry.
for await (const { status } of migrations.watch(run)) {
  if (!status?.actions.includes('resume')) continue;
  await migrations.resume(run);
  break;
}
console.log((await migrations.result(run)).outcome);
