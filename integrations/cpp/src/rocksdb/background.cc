#include "background.h"

#include <map>
#include <thread>

namespace quorumshift {

Background& Background::flushes(dev_t disk) {
  return of(disk, Kind::kFlushes);
}

Background& Background::compactions(dev_t disk) {
  return of(disk, Kind::kCompactions);
}

Background& Background::of(dev_t disk, Kind kind) {
  static std::mutex mutex;
  // Never deleted, because their threads may outlive main().
  static auto* const queues = new std::map<std::pair<dev_t, Kind>, Background>;
  const std::lock_guard<std::mutex> lock(mutex);
  return (*queues)[{disk, kind}];
}

void Background::post(const void* owner, std::function<void()> job) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (Job& waiting : jobs_) {
    if (waiting.first == owner) return waiting.second.swap(job);
  }
  jobs_.emplace_back(owner, std::move(job));
  if (!std::exchange(has_thread_, true)) std::thread([this] { run(); }).detach();
}

void Background::withdraw(const void* owner) {
  std::unique_lock<std::mutex> lock(mutex_);
  jobs_.remove_if([owner](const Job& job) { return job.first == owner; });
  finished_.wait(lock, [&] { return running_ != owner; });
}

void Background::run() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (!jobs_.empty()) {
    const Job job = std::move(jobs_.front());
    jobs_.pop_front();
    running_ = job.first;
    lock.unlock();
    job.second();
    lock.lock();
    running_ = nullptr;
    finished_.notify_all();
  }
  has_thread_ = false;
}

}  // namespace quorumshift
