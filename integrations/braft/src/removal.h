#ifndef QUORUMSHIFT_BRAFT_REMOVAL_H_
#define QUORUMSHIFT_BRAFT_REMOVAL_H_

#include <butil/status.h>

#include <string>

namespace quorumshift {

/// What braft::gc_raft_data asks for, once for each storage of a node that has ended: the first
/// call deletes the whole replica, and the others have nothing left to do.
/// @param uri without "quorumshift://"
butil::Status remove_replica(const std::string& uri);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_REMOVAL_H_
