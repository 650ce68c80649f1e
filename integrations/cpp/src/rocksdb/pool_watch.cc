#include "pool_watch.h"

#include <chrono>
#include <thread>
#include <utility>

namespace quorumshift {
namespace {

// A job that is seen twice counts as stuck.
constexpr std::chrono::milliseconds kLookEvery{500};

}  // namespace

PoolWatch& PoolWatch::of_process() {
  // Never deleted, because its thread may outlive main().
  static PoolWatch* const watch = new PoolWatch;
  return *watch;
}

void PoolWatch::add(rocksdb_t* db) {
  const std::lock_guard<std::mutex> lock(mutex_);
  last_seen_[db] = Jobs();
  if (!std::exchange(has_thread_, true)) std::thread([this] { run(); }).detach();
}

void PoolWatch::remove(rocksdb_t* db) {
  std::unique_lock<std::mutex> lock(mutex_);
  answered_.wait(lock, [&] { return asked_ != db; });
  last_seen_.erase(db);
}

void PoolWatch::run() {
  for (;;) {
    std::this_thread::sleep_for(kLookEvery);
    std::unique_lock<std::mutex> lock(mutex_);
    has_thread_ = !last_seen_.empty();
    if (!has_thread_) return;
    replace_stuck_threads(lock);
  }
}

PoolWatch::Jobs PoolWatch::read_jobs(rocksdb_t* db, std::unique_lock<std::mutex>& lock) {
  asked_ = db;
  lock.unlock();
  // These take the database's mutex. RocksDB releases it while it writes or syncs a file, but not
  // while it lists its directory.
  Jobs jobs;
  rocksdb_property_int(db, "rocksdb.num-running-flushes", &jobs.flushes);
  rocksdb_property_int(db, "rocksdb.num-running-compactions", &jobs.compactions);
  rocksdb_property_int(db, "rocksdb.current-super-version-number", &jobs.version);
  lock.lock();
  asked_ = nullptr;
  answered_.notify_all();
  return jobs;
}

void PoolWatch::replace_stuck_threads(std::unique_lock<std::mutex>& lock) {
  int flushes = 0, compactions = 0;
  // The iterator stays valid, because remove() waits for the database that is being asked.
  for (auto& seen : last_seen_) {
    const Jobs now = read_jobs(seen.first, lock);
    const Jobs before = std::exchange(seen.second, now);
    if (now.version != before.version) continue;
    if (before.flushes > 0) flushes += static_cast<int>(now.flushes);
    if (before.compactions > 0) compactions += static_cast<int>(now.compactions);
  }
  rocksdb_env_t* const pools = rocksdb_create_default_env();
  if (rocksdb_env_get_high_priority_background_threads(pools) <= flushes) {
    rocksdb_env_set_high_priority_background_threads(pools, flushes + 1);
  }
  if (rocksdb_env_get_background_threads(pools) <= compactions) {
    rocksdb_env_set_background_threads(pools, compactions + 1);
  }
  rocksdb_env_destroy(pools);
}

}  // namespace quorumshift
