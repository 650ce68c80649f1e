#include "waiting.h"

#include <bthread/bthread.h>
#include <bthread/countdown_event.h>
#include <butil/logging.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <future>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

namespace quorumshift {
namespace {

constexpr std::chrono::seconds kIdleThreadLife{60};
// A bthread that has not started after this time has found no free worker.
constexpr std::chrono::milliseconds kStarved{200};

/// Has as many threads as there is work, because any work may wait for as long as the storage host
/// is down. A group has only a few calls in progress at a time.
class Threads {
 public:
  static void start(std::function<void()> work) {
    // Never deleted, because its threads outlive main().
    static Threads* const threads = new Threads;
    std::unique_lock<std::mutex> lock(threads->mutex_);
    threads->queue_.push_back(std::move(work));
    const bool is_one_idle = threads->idle_ >= threads->queue_.size();
    lock.unlock();
    if (is_one_idle) return threads->queued_.notify_one();
    std::thread([] { threads->serve(); }).detach();
  }

 private:
  void serve() {
    while (const std::function<void()> work = next()) work();
  }

  std::function<void()> next() {
    std::unique_lock<std::mutex> lock(mutex_);
    ++idle_;
    const bool has_work = queued_.wait_for(lock, kIdleThreadLife, [&] { return !queue_.empty(); });
    --idle_;
    if (!has_work) return nullptr;
    std::function<void()> work = std::move(queue_.front());
    queue_.pop_front();
    return work;
  }

  std::mutex mutex_;
  std::condition_variable queued_;
  std::deque<std::function<void()>> queue_;
  size_t idle_ = 0;
};

/// Finds out whether brpc has a free worker, by starting a bthread that does nothing.
class WorkerWatch {
 public:
  /// Adds a worker if the last probe has been waiting for too long.
  static void look() {
    static WorkerWatch* const watch = new WorkerWatch;
    const std::lock_guard<std::mutex> lock(watch->mutex_);
    const auto now = std::chrono::steady_clock::now();
    if (!watch->is_probing_.exchange(true)) {
      watch->since_ = now;
      bthread_t probe;
      if (bthread_start_background(&probe, nullptr, end_probe, watch) != 0) end_probe(watch);
    } else if (now - watch->since_ >= kStarved) {
      add_worker();
    }
  }

 private:
  static void* end_probe(void* watch) {
    static_cast<WorkerWatch*>(watch)->is_probing_ = false;
    return nullptr;
  }

  static void add_worker() {
    const int workers = bthread_getconcurrency() + 1;
    if (workers > BTHREAD_MAX_CONCURRENCY || bthread_setconcurrency(workers) != 0) return;
    LOG_EVERY_SECOND(WARNING) << "No worker was free while a node was waiting for the storage "
                              << "host, so brpc now has " << workers << " workers";
  }

  std::mutex mutex_;
  std::atomic<bool> is_probing_{false};
  std::chrono::steady_clock::time_point since_;
};

}  // namespace

void wait_yielding(const std::function<void()>& work) {
  if (bthread_self() == INVALID_BTHREAD) return work();
  // Shared, because the caller may return while the thread is still signalling.
  const auto done = std::make_shared<bthread::CountdownEvent>(1);
  Threads::start([&work, done] {
    work();
    done->signal();
  });
  while (done->wait() != 0) continue;
}

void wait_under_lock(const std::function<void()>& work) {
  if (bthread_self() == INVALID_BTHREAD) return work();
  const auto task = std::make_shared<std::packaged_task<void()>>(std::cref(work));
  std::future<void> done = task->get_future();
  Threads::start([task] { (*task)(); });
  while (done.wait_for(kStarved) != std::future_status::ready) WorkerWatch::look();
  done.get();
}

}  // namespace quorumshift
