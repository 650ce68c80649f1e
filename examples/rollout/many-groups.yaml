# yaml-language-server: $schema=../../docs/schemas/rollout-policy.schema.json
target: 'rocksdb:///data/{cluster}-rocksdb'
waves:
  - { name: canary, clusters: 1 }
  - { name: all, clusters: '100%' }
concurrency: { perMachine: 4 }
soakSeconds: 30
finalize: per-cluster
skipBlockedAfterSeconds: 5m
