#ifndef QUORUMSHIFT_BRAFT_WAITING_H_
#define QUORUMSHIFT_BRAFT_WAITING_H_

#include <functional>

namespace quorumshift {

/// A way to run work that blocks its thread until the storage host responds, and to return when it
/// is done. brpc has only a few worker threads for all the groups of a process, so the work runs on
/// a thread of the plug-in. A caller that is not a bthread does the work itself.
using Wait = void (*)(const std::function<void()>& work);

/// The caller's worker runs other bthreads meanwhile.
void wait_yielding(const std::function<void()>& work);

/// For calls that braft makes with a pthread mutex locked. Other bthreads block their workers on
/// that mutex, so a caller that yielded might never get a worker again. The caller keeps its worker
/// instead, and adds workers to brpc whenever none is free.
void wait_under_lock(const std::function<void()>& work);

/// The result of the work.
template <typename Work>
auto result_of(Wait wait, Work work) -> decltype(work()) {
  decltype(work()) result{};
  wait([&] { result = work(); });
  return result;
}

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_WAITING_H_
