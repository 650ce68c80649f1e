// Reads which tables and write-ahead logs a database needs from the edits of its MANIFEST, as
// storage/families/rocksdb/manifest.ts does.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_MANIFEST_H_
#define QUORUMSHIFT_SRC_ROCKSDB_MANIFEST_H_

#include <cstdint>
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

  // Fails with `data.corrupt` if a live table is missing from this directory.
  Status require_tables(const std::string& database) const;

 private:
  std::set<uint64_t> tables_;
  uint64_t first_log_ = 0;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_MANIFEST_H_
