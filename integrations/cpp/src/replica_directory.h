// What the storage host's state directory says about one replica, read without the storage host
// (docs/internals/storage-host-protocol.md, "Without a storage host").
#ifndef QUORUMSHIFT_SRC_REPLICA_DIRECTORY_H_
#define QUORUMSHIFT_SRC_REPLICA_DIRECTORY_H_

#include <string>

#include "holder_file.h"
#include "quorumshift/status.h"

namespace quorumshift {

class ReplicaDirectory {
 public:
  // @param state_dir OwnStorage::Means::state_dir
  ReplicaDirectory(const Options& options, const std::string& state_dir);

  // Ok if the storage host of this socket has initialized the state directory. The functions below
  // need that.
  const Status& found() const { return found_; }
  // "<cluster>/<member>"
  const std::string& replica() const { return replica_; }
  const std::string& path() const { return path_; }
  std::string file(const std::string& name) const { return path_ + "/" + name; }
  // Also true if that cannot be found out.
  bool has(const std::string& name) const;

  // Whether a record, a claim, a registration or the storage host's configuration names it.
  bool is_known() const;
  // Whether these are the URIs that the storage host has accepted last, or those of the claim.
  bool accepts(const Registration& registered) const;
  // Whether its record, if it has one, names this storage and no migration or mirror.
  bool is_settled_at(const Registration& places) const;
  Status require_below_roots(const std::string& path) const;

 private:
  bool lists(const std::string& key, const std::string& value) const;

  const std::string replica_;
  std::string path_;
  Lines settings_;
  Status found_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_REPLICA_DIRECTORY_H_
