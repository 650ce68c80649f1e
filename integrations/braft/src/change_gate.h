#ifndef QUORUMSHIFT_BRAFT_CHANGE_GATE_H_
#define QUORUMSHIFT_BRAFT_CHANGE_GATE_H_

#include <condition_variable>
#include <memory>
#include <mutex>

#include "quorumshift/own_storage.h"
#include "waiting.h"

namespace quorumshift {

/// Keeps braft's calls and a handover of their storage apart. Any thread may call it.
class ChangeGate {
 public:
  /// A call waits for the end of a change.
  void begin_call(Wait wait);
  void end_call();
  /// For calls that must not wait for long. Not null: the storage changes hands, this is what it
  /// holds meanwhile, and no call has begun.
  std::shared_ptr<const LeftStorage> begin_short_call();

  /// The storage does not change hands from now on: it opens, or a snapshot is written or read.
  void pin();
  void unpin();

  /// Waits until nothing pins the storage and no call is under way, then lets none in.
  /// False: closed.
  bool begin_change();
  /// What the storage holds during this change.
  void hold(LeftStorage left);
  void end_change();

  /// Ends the waits of begin_change(), now and later.
  void close();

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  int calls_ = 0, pins_ = 0;
  bool is_changing_ = false, is_closed_ = false;
  std::shared_ptr<const LeftStorage> left_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_CHANGE_GATE_H_
