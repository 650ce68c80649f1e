// Deletes a replica without the storage host (CUT-22), as host/replicas/delete-replica.ts does with
// it. Under all locks of the replica, each of these is durable before the next:
//
// 1. `tombstone`, which refuses every start and handover. Only another deletion continues from it.
// 2. The storage and its fences go, and then the files of the state directory that name them.
// 3. `tombstone` becomes `deleted`, from which the storage host writes the journal's line.
#ifndef QUORUMSHIFT_SRC_TOMBSTONE_H_
#define QUORUMSHIFT_SRC_TOMBSTONE_H_

#include <string>

#include "replica_directory.h"

namespace quorumshift {

// Fails with kNeedsHost, and changes nothing, unless the process owns the replica outside a
// migration and its storage is there. Ok for a replica that the state directory does not know.
// @param registered expanded
// @param create OwnStorage::Means::create
Status delete_own(const ReplicaDirectory& directory, const Registration& registered,
                  const std::string& create);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_TOMBSTONE_H_
