// Waits for the storage host on behalf of all replicas of a process, with one thread and one
// connection. Each replica keeps one call open there. When that call brings work, the replica gets
// a thread until it is done, so that a handover that waits delays no other one.
#ifndef QUORUMSHIFT_SRC_HOST_WATCHER_H_
#define QUORUMSHIFT_SRC_HOST_WATCHER_H_

#include <chrono>
#include <condition_variable>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "http2_connection.h"

namespace quorumshift {

// What a replica waits for.
struct Awaited {
  std::string method, request;
  // Whether a message of the response brings work. It must not block.
  std::function<bool(const std::string& message)> brings_work;
  // Does the work while the call stays open, and returns what to wait for next.
  std::function<Awaited(const std::string& message)> work;
};

class HostWatcher {
 public:
  // The one of this socket. Its thread ends with its last user.
  static std::shared_ptr<HostWatcher> of(const std::string& socket);
  explicit HostWatcher(std::string socket);
  ~HostWatcher();

  // Repeats the call whenever it ends without work.
  void add(const void* owner, Awaited awaited);
  // Waits for the owner's work in progress. None of its functions is called afterwards.
  void remove(const void* owner);

 private:
  using Clock = std::chrono::steady_clock;
  enum class State { kWaiting, kWorking, kDone };

  struct Entry {
    // Null once it is removed. The entry stays until its stream is closed.
    const void* owner = nullptr;
    Awaited awaited;
    State state = State::kWaiting;
    std::thread worker;
    GrpcCall call;
    std::unique_ptr<Http2Stream> stream;
    Clock::time_point next_call;
    std::chrono::milliseconds pause{0};
  };

  void run();
  // Returns when it is due again.
  Clock::time_point advance_all();
  // False if the connection is broken.
  bool advance(Entry* entry);
  bool call(Entry* entry);
  void work(Entry* entry, const std::string& message);
  void disconnect();

  const std::string socket_;
  // Guards the members below, and is not held during a wait.
  std::mutex mutex_;
  std::condition_variable worked_;
  // Ends the thread's present wait.
  std::shared_ptr<EndSignal> changed_ = std::make_shared<EndSignal>();
  std::list<Entry> entries_;
  std::unique_ptr<Http2Connection> connection_;
  bool has_ended_ = false;
  std::thread thread_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_HOST_WATCHER_H_
