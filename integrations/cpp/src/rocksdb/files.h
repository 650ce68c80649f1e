// The files that the store reads and writes without RocksDB, and their errors.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_FILES_H_
#define QUORUMSHIFT_SRC_ROCKSDB_FILES_H_

#include <string>

#include "quorumshift/status.h"

namespace quorumshift {

bool is_missing(const std::string& path);
Status read_file(const std::string& path, std::string* bytes);
// Syncs a file, or the names in a directory.
Status make_durable(const std::string& path);
// A crash leaves the old or the new content.
Status replace_file(const std::string& path, const std::string& bytes);

Status damaged(const std::string& path, const std::string& reason);
Status newer_format(const std::string& path, const std::string& found);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_FILES_H_
