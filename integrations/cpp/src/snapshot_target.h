// Writes the messages of a snapshot that the host sends as files below a directory.
#ifndef QUORUMSHIFT_SRC_SNAPSHOT_TARGET_H_
#define QUORUMSHIFT_SRC_SNAPSHOT_TARGET_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "file_descriptor.h"
#include "host_client.h"
#include "quorumshift/snapshot.h"
#include "quorumshift/status.h"

namespace quorumshift {

class SnapshotTarget {
 public:
  // It refers to the directory's name.
  SnapshotTarget(const std::string& directory, bool whole_tree)
      : directory_(directory), whole_tree_(whole_tree) {}

  // Removes what it has made, to begin anew.
  Status clear();
  // Takes one message. False: it cannot go on, status() says why.
  bool take(const char* bytes, size_t size);
  // Makes all of it durable.
  Status finish();

  const Status& status() const { return status_; }
  const Snapshot& snapshot() const { return snapshot_; }

 private:
  Status begin_file(const protocol::SnapshotFile& file);
  Status end_file();
  Status write(const std::string& bytes);
  // Makes the directories that the path lies in, and remembers them.
  Status make_directories(const std::string& path);

  const std::string& directory_;
  const bool whole_tree_;
  Snapshot snapshot_;
  bool has_metadata_ = false;
  // In the order in which they were made.
  std::vector<std::string> directories_;
  std::set<std::string> files_;
  // Of the file that is being written.
  std::string path_;
  FileDescriptor file_;
  uint64_t missing_bytes_ = 0;
  Status status_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_SNAPSHOT_TARGET_H_
