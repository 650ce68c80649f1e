// Reads which tables and write-ahead logs a database needs from the edits of its MANIFEST, as
// storage/families/rocksdb/manifest.ts does.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_MANIFEST_H_
#define QUORUMSHIFT_SRC_ROCKSDB_MANIFEST_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "quorumshift/status.h"

namespace quorumshift {

// The result of a series of edits.
class Manifest {
 public:
  // Applies an edit up to its first unknown field.
  void apply(const std::string& edit);

  // Returns the first write-ahead log that counts. Earlier ones are in tables.
  uint64_t first_log() const { return first_log_; }

  // No write after this sequence number is in a table.
  uint64_t flushed_sequence() const { return std::max(stated_sequence_, table_sequence_); }

  // Whether it was written by a RocksDB that counts only flushed writes, such as 7.8.
  bool is_exact() const { return has_initial_sequence_ && has_changes_; }

  // Whether the MANIFEST at this path has lost the flush of its opening, as in lost-writes.ts.
  bool lacks_opening_flush(const std::string& path, uint64_t oldest_log) const;

  // Fails with `data.corrupt` if a live table is missing from this directory.
  Status require_tables(const std::string& database) const;

 private:
  // Returns the edit's numbers by their tags.
  std::map<uint64_t, uint64_t> apply_tables(const std::string& edit);

  std::set<uint64_t> tables_;
  uint64_t first_log_ = 0, stated_sequence_ = 0, table_sequence_ = 0;
  bool has_initial_sequence_ = false, has_changes_ = false, has_flush_ = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_MANIFEST_H_
