# yaml-language-server: $schema=../../docs/schemas/inventory.schema.json
# The clusters that this command starts, on the machines n1, n2 and n3:
#
#   node examples/hashicorp-raft/run.mjs --data /data --clusters kv,orders
#
# docs/tutorials/cluster.md and fleet.md use this file, with a temporary directory for /data.
version: 1

# Optional. If one machine is listed, all must be, so that a misspelt name is detected.
machines:
  n1: {}
  n2: {}
  n3: {}

clusters:
  # A fleet starts clusters in the order of this file, so the first one is the canary.
  kv:
    labels: { env: prod, team: platform }
    members:
      # "host" is the member's machine, as its agent's configuration names it.
      n1: { host: n1, source: 'local:///data/n1/kv/storage' }
      n2: { host: n2, source: 'local:///data/n2/kv/storage' }
      n3: { host: n3, source: 'local:///data/n3/kv/storage' }

  orders:
    labels: { env: prod, team: shop }
    members:
      n1: { host: n1, source: 'local:///data/n1/orders/storage' }
      n2: { host: n2, source: 'local:///data/n2/orders/storage' }
      n3: { host: n3, source: 'local:///data/n3/orders/storage' }
