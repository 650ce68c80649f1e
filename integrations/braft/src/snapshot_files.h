#ifndef QUORUMSHIFT_BRAFT_SNAPSHOT_FILES_H_
#define QUORUMSHIFT_BRAFT_SNAPSHOT_FILES_H_

#include <braft/snapshot.h>

#include <string>

#include "quorumshift/snapshot.h"

namespace quorumshift {

/// What braft knows of a snapshot, for the host; 0 or an errno.
int describe_snapshot(braft::SnapshotReader* reader, Snapshot* snapshot);

/// The reverse, for files that are below the writer's directory already.
bool describe_to(const Snapshot& snapshot, braft::SnapshotWriter* writer);

/// Makes the snapshot's files durable, which braft does not do: the cache may be used after a power
/// loss, once the host holds the same. 0 or an errno.
int sync_files(const std::string& directory);

/// As braft names its directory.
std::string snapshot_name(int64_t last_included_index);

/// Deletes the snapshots of braft's own storage below the directory, except that of one index.
/// @return whether that one is there and can be read; otherwise it is deleted too
bool keep_only_snapshot(const std::string& directory, int64_t last_included_index);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_SNAPSHOT_FILES_H_
