import { HttpControlPlane } from 'quorumshift';

const { migrations } = HttpControlPlane.fromEnvironment();
const replica = { cluster: 'kv', member: 'n1' };

// If the workflow was terminated or lost, a new one continues from the machine's record.
await migrations.resumeFromRecord(replica);
// A pause outlives its workflow, and a failed step waits for a retry.
for await (const { status } of migrations.watch(replica)) {
  if (!status?.actions.includes('resume')) continue;
  await migrations.resume(replica);
  break;
}
console.log((await migrations.result(replica)).outcome);
