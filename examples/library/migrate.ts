import { HttpControlPlane } from 'quorumshift';

const { migrations } = HttpControlPlane.fromEnvironment();
const { replica } = await migrations.start({
  replica: { cluster: 'kv', member: 'n1' },
  host: 'm1',
  source: 'local:///data/a',
  target: 'rocksdb:///data/b',
  policy: { soakSeconds: '1h', finalize: 'auto' },
});
console.log((await migrations.result(replica)).outcome); // finalized, or rolled-back
