/** The first page of the help, which leads from a task to its command. It fits 40 lines of 80. */
export const firstPage: string = `Usage: quorumshift [options] [command]

Moves a Raft node to another storage backend, or compacts its storage, as for
Vault, OpenBao, Consul and Nomad. It takes one server at a time, checks each
copy, and can roll back until you finalize.

Compact or migrate one cluster, without a control plane:
  inspect   on a server, even a running one: estimate the gain and the downtime
  migrate   over SSH: free disk space (--compact), or change the log store
            (--to wal); then use its own --status, --rollback and --finalize
    $ quorumshift migrate vault --compact --ssh admin@vault-1

Schedule a fleet of clusters, with an installed control plane:
  setup     install the control plane and its API, once
  enroll    add a cluster to the fleet, over SSH
  apply     declare schedules and freezes in a file such as fleet.yaml, which
            you copy from docs/operate/schedule-fleet.md
  schedule  plan, show, trigger or pause one schedule
  fleet     start, watch, stop or roll back many clusters; "cluster" for one
    $ quorumshift apply fleet.yaml --dry-run

Resume an interrupted migration (if "migrate" began it, repeat that command):
  status    show what happened to a node, and the command to run next
  resume    continue a run after Temporal lost it, or somebody terminated it
  orphans   list the interrupted runs, if you do not know the name
    $ quorumshift resume kv/n2 --if-interrupted

Other tasks:
  demo      try a fleet rollout on this machine, without any setup
  start     migrate one node of any Raft program, such as braft to RocksDB
  trim      make room on a server that a full disk has stopped
  recover   bring a node back on its own machine while Temporal is down
  doctor    check the control plane and the agents

Options:
  -V, --version  print the version
  -h, --help     print this page, or after a command its options and examples

For all commands, run: quorumshift help --all
`;
