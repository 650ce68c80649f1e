#ifndef QUORUMSHIFT_BRAFT_EXISTING_DATA_H_
#define QUORUMSHIFT_BRAFT_EXISTING_DATA_H_

#include <string>

#include "quorumshift/status.h"
#include "replica_uri.h"

namespace quorumshift {

/// For a node's first start with the plug-in, before the storage host remembers its paths: fails if
/// the URI names only a part of braft's files, or misses files that are below `data`.
Status require_whole_state(const ReplicaUri& uri);

/// Fails if the directory has segments but no `log_meta`, because braft would delete them.
Status require_log_meta(const std::string& log);

/// The error of a node that has log entries, but no term and vote in this directory.
Status vote_is_missing(const std::string& meta);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_EXISTING_DATA_H_
