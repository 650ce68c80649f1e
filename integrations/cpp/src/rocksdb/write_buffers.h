// One budget for the write buffers of all databases of a process. Beyond it, the largest one is
// flushed in the background. RocksDB's own WriteBufferManager is not in the C API of 7.8, and
// flushes only the database that is being written, so idle groups would keep their buffers.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_WRITE_BUFFERS_H_
#define QUORUMSHIFT_SRC_ROCKSDB_WRITE_BUFFERS_H_

#include <cstdint>
#include <map>
#include <mutex>

namespace quorumshift {

class Database;

class WriteBuffers {
 public:
  static WriteBuffers& of_process();

  void set_budget(uint64_t bytes);
  void add(Database* database, uint64_t bytes);
  // Its buffer is being flushed, or it is being closed.
  void forget(Database* database);

 private:
  std::mutex mutex_;
  std::map<Database*, uint64_t> sizes_;
  uint64_t total_ = 0, budget_ = 32 << 20;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_WRITE_BUFFERS_H_
