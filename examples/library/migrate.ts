import { HttpControlPlane } from 'quorumshift/http';

const { migrations } = HttpControlPlane.fromEnvironment();
const data = process.env.DATA_DIR ?? '/data';
const run = await migrations.start({
  migrationId: 'to-sqlite',
  replica: { cluster: 'sandbox', member: 'n1' },
  host: 'm1',
  source: `local://${data}/sandbox/local`,
  target: `sqlite://${data}/sandbox/sqlite`,
  policy: { soakSeconds: '5s', finalize: 'auto' },
});
console.log((await migrations.result(run)).outcome); // finalized, or rolled-back
