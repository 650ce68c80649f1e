// The replica's latest snapshot: files of a directory, streamed to the host and back.
#ifndef QUORUMSHIFT_SRC_SNAPSHOTS_H_
#define QUORUMSHIFT_SRC_SNAPSHOTS_H_

#include <cstdint>
#include <mutex>
#include <string>

#include "quorumshift/snapshot.h"
#include "quorumshift/status.h"
#include "session.h"

namespace quorumshift {

// Any thread may call it.
class Snapshots {
 public:
  Snapshots(Session* session, bool whole_tree) : session_(session), whole_tree_(whole_tree) {}

  // Takes what a session that opens found.
  void learn(const protocol::ReplicaState& found);

  bool latest(SnapshotMetadata* metadata) const;
  // The term of the last entry in the snapshot when that has this index; otherwise 0.
  int64_t term(int64_t index) const;

  Status write(const Snapshot& snapshot, const std::string& directory);
  Status read(const std::string& directory, Snapshot* snapshot) const;

 private:
  Session* const session_;
  const bool whole_tree_;
  // Held while one is written: the host ends an earlier one when another begins.
  std::mutex writing_;
  // Of what is known; never held while the host is asked.
  mutable std::mutex mutex_;
  bool has_any_ = false;
  SnapshotMetadata latest_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_SNAPSHOTS_H_
