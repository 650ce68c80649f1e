#ifndef QUORUMSHIFT_BRAFT_H_
#define QUORUMSHIFT_BRAFT_H_

#include <string>

namespace braft {
struct NodeOptions;
}

namespace quorumshift {

/// Lets the storage of braft's nodes be migrated while they run. As long as nothing moves it, braft
/// writes its own files as usual. For a migration, the plug-in gives them to the machine's
/// Quorumshift storage host, between two calls of braft. It takes the storage back afterwards if
/// that is `local`, or `rocksdb` in a build with QUORUMSHIFT_ROCKSDB.
///
/// Call it once, before the first braft::Node::init, and name the same URI for all three storages:
///
///     quorumshift::register_braft_storage();
///
///     node_options.log_uri = node_options.raft_meta_uri = node_options.snapshot_uri =
///         "quorumshift://counter/n1?data=/data/n1";
///
/// `counter/n1` names the replica for Quorumshift's commands: a cluster and a member of it. Each
/// node of a process has a name of its own. An empty `snapshot_uri` stays empty.
///
/// Parameters of the URI, all optional:
///
/// - `data`: the directory that holds `log`, `raft_meta` and `snapshot` of plain braft, or will.
///   The node registers it with the storage host. Without `data` or `log`, the storage host's
///   configuration must name the replica.
/// - `log`, `meta`, `snapshot`: plain braft's URIs, in place of those below `data`, with "%" and
///   "&" written as %25 and %26. wrap_braft_storage sets them.
/// - `snapshots`: a directory of the process, outside of the storage, for the files of the latest
///   snapshot while the storage host has the replica. Default: `data` with `.snapshots` appended,
///   or else the snapshot directory (without one, the log directory) with `.cache` appended.
/// - `socket`: the host's socket. Default: `/run/quorumshift/host.sock`.
/// - `create`: the storage of a new node, which the process then creates without the storage host:
///   `local`, `rocksdb`, or a URI of one of them. It has no effect on a node that has state.
/// - `state`: the storage host's state directory, if that is not `/var/lib/quorumshift`.
/// - `retry_seconds`: how long a start retries its own storage and the storage host, if it can use
///   neither, and how long braft::gc_raft_data waits. The default is 30, and 0 is for ever.
/// - `storage=host`: the storage host always owns the replica, and every write goes through it. The
///   same applies to a URI without `data` or `log`.
///
/// If the storage host owns the replica and is down, the node waits for it. If another process
/// opens the replica on the storage host, the node goes into braft's ERROR state at its next write.
void register_braft_storage();

/// Rewrites the log, metadata and snapshot URIs in `options`, so that the node uses the plug-in
/// with its storage at the same locations. The URIs must be `local://`, and that of the metadata
/// may also be `local-merged://` or `local-mixed://`.
///
///     quorumshift::wrap_braft_storage("quorumshift://counter/n1", &node_options);
///
/// `uri` may have every parameter except `data`, `log`, `meta` and `snapshot`. This function also
/// calls register_braft_storage. braft::Node::init reports any problem with the URIs.
void wrap_braft_storage(const std::string& uri, braft::NodeOptions* options);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_H_
