// What ends a wait for the host: a deadline, and the store's end.
#ifndef QUORUMSHIFT_SRC_WAIT_LIMIT_H_
#define QUORUMSHIFT_SRC_WAIT_LIMIT_H_

#include <atomic>
#include <chrono>
#include <mutex>
#include <set>

namespace quorumshift {

enum class Waited { kReady, kTimeout, kEnded };

// Wakes every thread that waits, now and later, once it is set. It has no descriptor while nobody
// waits, because a process may have hundreds.
class EndSignal {
 public:
  void set();
  // Until `fd` has one of these poll events; it may be -1.
  Waited wait(int fd, short events, std::chrono::steady_clock::time_point until) const;

 private:
  std::atomic<bool> is_set_{false};
  mutable std::mutex mutex_;
  // An eventfd for each thread that waits.
  mutable std::set<int> waiting_;
};

class WaitLimit {
 public:
  using Clock = std::chrono::steady_clock;

  // A timeout of 0 never comes.
  explicit WaitLimit(const EndSignal& end, std::chrono::milliseconds timeout = {});

  Clock::time_point deadline() const { return deadline_; }
  // Until the socket has one of these poll events.
  Waited for_socket(int fd, short events) const;
  // kReady once the time is over.
  Waited pause(std::chrono::milliseconds time) const;

 private:
  const EndSignal* end_;
  Clock::time_point deadline_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_WAIT_LIMIT_H_
