# yaml-language-server: $schema=../../docs/schemas/rollout-policy.schema.json
# docs/reference/inventory-and-policy.md describes every setting and its default.
target: 'rocksdb:///data/{host}/{cluster}/rocksdb'

# A fleet migrates one cluster first, and then all others.
waves:
  - { name: canary, clusters: 1 }
  - { name: all, clusters: '100%' }

# An operator approves each wave after the first, or the cutovers of a single cluster's rollout.
approval: per-wave
finalize: manual
onFailure: rollback-replica

# Short, for the tutorials. In production, soak for hours or days, and consider a maintenance window.
soakSeconds: 1
# windows:
#   - { days: [fri, sat], from: '22:00', to: '04:00', timeZone: Europe/Berlin }
