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
  /// The configuration at that entry; `old_peers` only in the midst of a change.
  std::vector<std::string> peers;
  std::vector<std::string> old_peers;
  /// Whatever the library needs back besides, by name.
  std::map<std::string, std::string> auxiliary;
};

struct SnapshotFile {
  /// Relative to the snapshot's directory, "/"-separated, without "..". With "/" at its end it is a
  /// directory. With Options::whole_tree it is the name that the library lists, unchanged.
  std::string path;
  /// Whatever the library keeps about the file (braft: a serialised LocalFileMeta). It comes back
  /// as it was given; empty is the same as absent.
  std::string user_metadata;
};

struct Snapshot {
  SnapshotMetadata metadata;
  std::vector<SnapshotFile> files;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SNAPSHOT_H_
