// Keeps a thread available in RocksDB's pools for flushes and compactions. All databases of a
// process share these pools, which have one thread each by default, so one job on a disk that hangs
// would stop them all. The pools never shrink, because the program may size them too.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_POOL_WATCH_H_
#define QUORUMSHIFT_SRC_ROCKSDB_POOL_WATCH_H_

#include <rocksdb/c.h>

#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>

namespace quorumshift {

class PoolWatch {
 public:
  static PoolWatch& of_process();

  // Watches the database's jobs, on a thread that exists while any database is watched.
  void add(rocksdb_t* db);
  // Ends the watch. Call it after the database's jobs have ended, and before it is closed.
  void remove(rocksdb_t* db);

 private:
  // The running jobs of a database. Its version changes whenever a job completes.
  struct Jobs {
    uint64_t flushes = 0, compactions = 0, version = 0;
  };

  void run();
  void replace_stuck_threads(std::unique_lock<std::mutex>& lock);
  // Asks the database without the lock, so that its disk cannot delay add() or remove() of another.
  Jobs read_jobs(rocksdb_t* db, std::unique_lock<std::mutex>& lock);

  std::mutex mutex_;
  std::map<rocksdb_t*, Jobs> last_seen_;
  rocksdb_t* asked_ = nullptr;
  std::condition_variable answered_;
  bool has_thread_ = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_POOL_WATCH_H_
