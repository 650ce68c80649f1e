import { HttpControlPlane } from 'quorumshift/http';

const { migrations } = HttpControlPlane.fromEnvironment();
const replica = { cluster: 'sandbox', member: 'n1' };

const { migrationId } = await migrations.status(replica);
const run = { replica, migrationId };
for await (const { status } of migrations.watch(run)) {
  const proof = status?.view?.proof;
  if (!proof || !status.actions.includes('approve')) continue;
  // The approval names its proof, so it is refused if the copy has changed since.
  await migrations.approve(run, proof);
  break;
}
console.log((await migrations.result(run)).outcome);
