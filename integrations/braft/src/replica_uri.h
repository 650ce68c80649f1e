#ifndef QUORUMSHIFT_BRAFT_REPLICA_URI_H_
#define QUORUMSHIFT_BRAFT_REPLICA_URI_H_

#include <string>

#include "quorumshift/own_storage.h"

namespace quorumshift {

/// What a URI of quorumshift/braft.h says.
struct ReplicaUri {
  Options options;
  /// Where the process keeps the files of its latest snapshot; empty: the URI does not say.
  std::string snapshots;
  /// Whether the process opens the storage itself while nothing moves it.
  bool keeps_storage = false;
  /// How it does that.
  OwnStorage::Means means;
  /// The parameter `data` as an absolute path, or empty.
  std::string data;
  /// The LevelDB of `local-merged` metadata, or empty. It is spelled as the service spelled it,
  /// because braft shares an open database between groups by that text.
  std::string merged;
};

/// One of braft's URIs as the value of a parameter.
std::string escape_uri(const std::string& uri);

/// @param parameter what follows "quorumshift://"
/// @param problem why it is refused, and what it should be
bool parse_replica_uri(const std::string& parameter, ReplicaUri* uri, std::string* problem);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_REPLICA_URI_H_
