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
  // True if the background is a whole budget behind, so that this writer must flush by itself.
  bool add(Database* database, uint64_t bytes);
  // Its buffer is being flushed, or it is being closed.
  void forget(Database* database);

 private:
  struct Bytes {
    // `active` is the part of `held` whose flush has not been requested.
    uint64_t held = 0, active = 0;
  };

  std::mutex mutex_;
  std::map<Database*, Bytes> sizes_;
  Bytes total_;
  uint64_t budget_ = 32 << 20;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_WRITE_BUFFERS_H_
