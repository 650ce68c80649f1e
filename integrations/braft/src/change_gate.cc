#include "change_gate.h"

#include <utility>

namespace quorumshift {

void ChangeGate::begin_call(Wait wait) {
  std::unique_lock<std::mutex> lock(mutex_);
  while (is_changing_) {
    lock.unlock();
    wait([this] {
      std::unique_lock<std::mutex> waiting(mutex_);
      changed_.wait(waiting, [this] { return !is_changing_; });
    });
    lock.lock();
  }
  ++calls_;
}

void ChangeGate::end_call() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--calls_ == 0 && is_changing_) changed_.notify_all();
}

std::shared_ptr<const LeftStorage> ChangeGate::begin_short_call() {
  std::unique_lock<std::mutex> lock(mutex_);
  const auto can_answer = [this] { return !is_changing_ || left_ != nullptr; };
  while (!can_answer()) {
    lock.unlock();
    wait_under_lock([&] {
      std::unique_lock<std::mutex> waiting(mutex_);
      changed_.wait(waiting, can_answer);
    });
    lock.lock();
  }
  if (!is_changing_) ++calls_;
  return left_;
}

void ChangeGate::pin() {
  const std::lock_guard<std::mutex> lock(mutex_);
  ++pins_;
}

void ChangeGate::unpin() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (--pins_ == 0) changed_.notify_all();
}

bool ChangeGate::begin_change() {
  std::unique_lock<std::mutex> lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return pins_ == 0 || is_closed_; });
    if (is_closed_) return false;
    is_changing_ = true;
    changed_.wait(lock, [this] { return calls_ == 0; });
    if (pins_ == 0) return true;
    // The last call has pinned it.
    is_changing_ = false;
    changed_.notify_all();
  }
}

void ChangeGate::hold(LeftStorage left) {
  const std::lock_guard<std::mutex> lock(mutex_);
  left_ = std::make_shared<const LeftStorage>(std::move(left));
  changed_.notify_all();
}

void ChangeGate::end_change() {
  const std::lock_guard<std::mutex> lock(mutex_);
  is_changing_ = false;
  left_ = nullptr;
  changed_.notify_all();
}

void ChangeGate::close() {
  const std::lock_guard<std::mutex> lock(mutex_);
  is_closed_ = true;
  changed_.notify_all();
}

}  // namespace quorumshift
