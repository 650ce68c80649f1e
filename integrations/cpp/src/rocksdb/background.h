// Runs jobs for all databases of a process, one at a time, on a thread that exists only meanwhile.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_BACKGROUND_H_
#define QUORUMSHIFT_SRC_ROCKSDB_BACKGROUND_H_

#include <condition_variable>
#include <functional>
#include <list>
#include <mutex>
#include <utility>

namespace quorumshift {

class Background {
 public:
  // There are two, so that no compaction delays a flush.
  static Background& flushes();
  static Background& compactions();

  // Replaces the owner's job if that has not begun.
  void post(const void* owner, std::function<void()> job);
  // Drops the owner's job, or waits for it if it has begun.
  void withdraw(const void* owner);

 private:
  using Job = std::pair<const void*, std::function<void()>>;
  void run();

  std::mutex mutex_;
  std::condition_variable finished_;
  std::list<Job> jobs_;
  const void* running_ = nullptr;
  bool has_thread_ = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_BACKGROUND_H_
