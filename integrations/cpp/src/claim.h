// Creates a replica without the storage host (CUT-21). Under the replica's lock, each of these is
// durable before the next:
//
// 1. `claim`, the future holder file. While it has this name, no node has run on the storage, so a
//    start after a crash continues with what step 2 has left.
// 2. Fences at the registered paths, and the empty storage, which appears by one rename.
// 3. `claim` becomes `holder`. From now on, missing storage refuses the start (CUT-14).
#ifndef QUORUMSHIFT_SRC_CLAIM_H_
#define QUORUMSHIFT_SRC_CLAIM_H_

#include <string>

#include "replica_directory.h"

namespace quorumshift {

// Ok, with nothing changed, if the replica is not new: the state directory knows it, or its log
// has files, which the storage host must check.
// @param registered expanded
// @param create OwnStorage::Means::create
Status claim_if_new(const ReplicaDirectory& directory, const Registration& registered,
                    const std::string& create, bool* is_created);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_CLAIM_H_
