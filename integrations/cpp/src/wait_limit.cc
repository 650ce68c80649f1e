#include "wait_limit.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>

#include "file_descriptor.h"

namespace quorumshift {
namespace {

// -1: for ever. Rounded up, so that a wait does not end before its time.
int milliseconds_until(WaitLimit::Clock::time_point time) {
  if (time == WaitLimit::Clock::time_point::max()) return -1;
  const auto left = time - WaitLimit::Clock::now();
  const auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(left).count() + 1;
  return static_cast<int>(std::min<int64_t>(std::max<int64_t>(ms, 0), 60 * 60 * 1000));
}

// How often a wait looks for its end if the process has no descriptor left.
constexpr std::chrono::milliseconds kLookEvery{100};

}  // namespace

void EndSignal::set() {
  const std::lock_guard<std::mutex> lock(mutex_);
  is_set_ = true;
  for (const int waiting : waiting_) eventfd_write(waiting, 1);
}

Waited EndSignal::wait(int fd, short events, WaitLimit::Clock::time_point until) const {
  const FileDescriptor end(eventfd(0, EFD_CLOEXEC));
  std::unique_lock<std::mutex> lock(mutex_);
  if (end.is_open()) waiting_.insert(end.get());
  lock.unlock();
  pollfd fds[] = {{fd, events, 0}, {end.get(), POLLIN, 0}};
  bool is_ready = false;
  for (bool is_over = false; !is_set_ && !is_ready && !is_over;) {
    const auto next = end.is_open() ? until : std::min(until, WaitLimit::Clock::now() + kLookEvery);
    is_ready = poll(fds, 2, milliseconds_until(next)) > 0;
    is_over = WaitLimit::Clock::now() >= until;
  }
  lock.lock();
  waiting_.erase(end.get());
  if (is_set_) return Waited::kEnded;
  return is_ready ? Waited::kReady : Waited::kTimeout;
}

WaitLimit::WaitLimit(const EndSignal& end, std::chrono::milliseconds timeout)
    : end_(&end),
      deadline_(timeout.count() > 0 ? Clock::now() + timeout : Clock::time_point::max()) {}

Waited WaitLimit::for_socket(int fd, short events) const {
  return end_->wait(fd, events, deadline_);
}

Waited WaitLimit::pause(std::chrono::milliseconds time) const {
  const Clock::time_point until = Clock::now() + time;
  if (end_->wait(-1, 0, std::min(until, deadline_)) == Waited::kEnded) return Waited::kEnded;
  return until < deadline_ ? Waited::kReady : Waited::kTimeout;
}

}  // namespace quorumshift
