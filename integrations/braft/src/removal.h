#ifndef QUORUMSHIFT_BRAFT_REMOVAL_H_
#define QUORUMSHIFT_BRAFT_REMOVAL_H_

#include <butil/status.h>

#include <string>

namespace quorumshift {

/// The storages of a node, in the order in which braft::gc_raft_data deletes them.
enum class StoragePart { kLog, kMeta, kSnapshot };

/// Deletes the whole replica of a node that has ended. braft::gc_raft_data calls it for each part.
/// If one call times out, those for the later parts fail at once, so that the limit applies once.
/// @param uri without "quorumshift://"
butil::Status remove_replica(const std::string& uri, StoragePart part);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_REMOVAL_H_
