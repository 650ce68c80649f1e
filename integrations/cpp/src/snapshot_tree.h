// Everything under a snapshot's directory, as the protocol names it
// (docs/internals/storage-host-protocol.md, "The whole tree").
#ifndef QUORUMSHIFT_SRC_SNAPSHOT_TREE_H_
#define QUORUMSHIFT_SRC_SNAPSHOT_TREE_H_

#include <string>
#include <vector>

#include "quorumshift/snapshot.h"
#include "quorumshift/status.h"

namespace quorumshift {

struct TreeFile {
  enum class Listing { kListed, kAbsent, kUnlisted };
  // The path of a directory has one more "/" at its end.
  SnapshotFile file;
  Listing listing;
};

// A path without its empty and "." parts: "a/b" for "./a//b/".
std::string place_in_tree(const std::string& path);

// The listed names, and then the unlisted ones. Fails if the tree has something that cannot be
// stored.
Status survey_tree(const std::string& directory, const std::vector<SnapshotFile>& listed,
                   std::vector<TreeFile>* tree);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_SNAPSHOT_TREE_H_
