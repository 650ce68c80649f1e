// Searches RocksDB's own logs for damage before RocksDB opens them and drops what follows. None of
// its recovery modes tells a torn write from an acknowledged one. The rules are explained in
// storage/families/rocksdb/record-log.ts and write-ahead-log.ts, and a test keeps both sides equal.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_RECORD_LOG_H_
#define QUORUMSHIFT_SRC_ROCKSDB_RECORD_LOG_H_

#include <functional>
#include <string>

#include "quorumshift/status.h"

namespace quorumshift {

// Also cuts off a last edit of the MANIFEST that a full disk or a power loss has torn.
// @param check runs last, without that edit. If it fails, the edit is put back.
Status require_intact_logs(const std::string& database, const std::function<Status()>& check);

// After a failed write, whose part must be durable before RocksDB repeats it further on.
void sync_logs(const std::string& database);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_RECORD_LOG_H_
