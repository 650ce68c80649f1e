// Runs jobs for the databases of one file system, one at a time, on a thread that exists only
// meanwhile. A disk that hangs therefore delays no job of another one.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_BACKGROUND_H_
#define QUORUMSHIFT_SRC_ROCKSDB_BACKGROUND_H_

#include <sys/types.h>

#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>
#include <utility>

namespace quorumshift {

class Background {
 public:
  // Return the queues of a file system. There are two, so that no compaction delays a flush.
  static Background& flushes(dev_t disk);
  static Background& compactions(dev_t disk);

  // Replaces the owner's job if that has not begun.
  void post(const void* owner, std::function<void()> job);
  // Drops the owner's job, or waits for it if it has begun.
  void withdraw(const void* owner);

 private:
  using Job = std::pair<const void*, std::function<void()>>;
  enum class Kind { kFlushes, kCompactions };
  static Background& of(dev_t disk, Kind kind);
  void run();

  std::mutex mutex_;
  std::condition_variable finished_;
  std::list<Job> jobs_;
  const void* running_ = nullptr;
  bool has_thread_ = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_BACKGROUND_H_
