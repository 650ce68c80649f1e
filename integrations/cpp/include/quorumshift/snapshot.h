#ifndef QUORUMSHIFT_SNAPSHOT_H_
#define QUORUMSHIFT_SNAPSHOT_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace quorumshift {

struct SnapshotMetadata {
  /// The last entry that the snapshot contains.
  int64_t last_included_index = 0;
  int64_t last_included_term = 0;
  /// The group's configuration at that entry. `old_peers` is set only during a configuration
  /// change.
  std::vector<std::string> peers;
  std::vector<std::string> old_peers;
  /// Additional named values that the Raft library stores with the snapshot.
  std::map<std::string, std::string> auxiliary;
};

struct SnapshotFile {
  /// The file's path, relative to the snapshot's directory, "/"-separated and without "..". A
  /// trailing "/" marks a directory. With Options::whole_tree it is the name that the library
  /// lists, unchanged.
  std::string path;
  /// The Raft library's data about the file, such as braft's serialized LocalFileMeta. It is
  /// returned unchanged, and an empty value is the same as none.
  std::string user_metadata;
};

struct Snapshot {
  SnapshotMetadata metadata;
  std::vector<SnapshotFile> files;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SNAPSHOT_H_
