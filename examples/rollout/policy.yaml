# yaml-language-server: $schema=../../docs/schemas/rollout-policy.schema.json
# How carefully they move. What is not said here has a default: see docs/reference/inventory-and-policy.md.
target: 'rocksdb:///data/{cluster}-rocksdb'

# One cluster, then a tenth of all, then all.
waves:
  - { name: canary, clusters: 1 }
  - { name: tenth, clusters: '10%' }
  - { name: all, clusters: '100%' }

concurrency: { perMachine: 1, clusters: 10, soaking: 50 }

# Friday and Saturday night in Berlin; outside, no member begins and no cutover starts.
windows:
  - { days: [fri, sat], from: '22:00', to: '04:00', timeZone: Europe/Berlin }
atWindowEnd: hold

soakSeconds: 86400
approval: per-wave
finalize: manual
onFailure: rollback-replica
failureBudget: 1
