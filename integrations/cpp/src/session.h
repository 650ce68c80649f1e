// One replica's session with its host: it opens, and opens again after a broken connection or a
// restart of the host, and then repeats whatever was not acknowledged.
#ifndef QUORUMSHIFT_SRC_SESSION_H_
#define QUORUMSHIFT_SRC_SESSION_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "answer.h"
#include "file_descriptor.h"
#include "host_client.h"
#include "notices.h"
#include "quorumshift/options.h"
#include "wait_limit.h"
#include "write_connections.h"

namespace quorumshift {

// Who opens a replica, for the host's log and status.
std::string client_name(const Options& options);

// The pauses between attempts: none at first, then each longer than the one before. The longest is
// short, so that a node goes on at once when its host is back: an attempt costs little.
class Pauses {
 public:
  std::chrono::milliseconds next();

 private:
  std::chrono::milliseconds next_{0};
};

// Any thread may call it.
class Session {
 public:
  // Looks at what the host holds whenever a session opens, before anything is sent in it. An error
  // ends the session for good.
  using Check = std::function<Status(const protocol::ReplicaState&)>;

  Session(const Options& options, Check check);

  // Fences every other client of the replica.
  Answer open(const WaitLimit& limit);
  // Begins the first session of a replica that this process gives to the host. One attempt.
  Answer take(const WaitLimit& limit) { return open_once("Take", 0, limit); }
  // Goes on with the session after the one of this epoch, unless another thread has done so. All
  // that was given to earlier ones is finished then.
  Answer resume(uint64_t epoch, const WaitLimit& limit);
  // For a process that does not open a session yet: asks the host who it is, and excludes others.
  Answer meet(const WaitLimit& limit);
  // With Options::exclusive: from now on no other process works as the replica, or kLocked. Ok also
  // where that cannot be known.
  // @param directory of the replica in the host's state
  Status exclude_others(const std::string& directory);
  uint64_t epoch() const;
  // Ends waits and calls, now and later, and tells the host.
  void close();
  // Why it has ended for good; ok while it has not.
  Status failure() const;

  // Makes a change durable; repeats it until the host has answered.
  // @param change without replica, epoch and sequence
  // @param waits_for_disk repeats it also after the host's disk has failed
  Answer write(protocol::WriteRequest* change, const WaitLimit& limit, bool waits_for_disk = false);
  // Repeats a call that changes nothing until the host has answered.
  Answer ask(const std::function<Answer()>& call, const WaitLimit& limit);
  // Repeats a call that names the session's epoch.
  Answer in_session(const std::function<Answer(uint64_t)>& call, const WaitLimit& limit,
                    bool waits_for_disk = false);

  // A timeout of 0 never comes.
  WaitLimit limit(std::chrono::milliseconds timeout = {}) const { return WaitLimit(end_, timeout); }
  HostClient& client() { return *client_; }
  const protocol::ReplicaName& replica() const { return replica_; }
  // With the registration that the options must have.
  protocol::RegisterRequest registration_request() const;
  // Of the canonical entries of one change.
  uint64_t max_write_bytes() const { return max_write_bytes_; }
  // Whether the storage host stores unlisted and absent files, as of the last session.
  bool has_whole_trees() const { return has_whole_trees_; }

 private:
  // Checks the host's version.
  Answer describe(const WaitLimit& limit);
  std::string directory() const;
  Answer register_replica(const WaitLimit& limit);
  // @param method "Open" or "Take"
  Answer open_once(const std::string& method, uint64_t resumes, const WaitLimit& limit);
  Answer open_until_answered(uint64_t resumes, const WaitLimit& limit);
  Answer pause(Pauses* pauses, const Answer& reason, const WaitLimit& limit);
  void fail(const Status& reason);

  const std::shared_ptr<HostClient> client_;
  const Check check_;
  protocol::ReplicaName replica_;
  const std::shared_ptr<const Registration> registration_;
  const std::string says_, opener_;
  const bool is_exclusive_;
  Notices notices_;
  EndSignal end_;
  std::atomic<uint64_t> max_write_bytes_{0};
  WriteConnections writes_;
  // The host may be of an earlier release.
  std::atomic<bool> has_write_connections_{false}, has_whole_trees_{false};

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  // 0: it has never opened.
  uint64_t epoch_ = 0;
  bool is_opening_ = false;
  Status failure_;
  // Of the replica in the host's state; empty: not known.
  std::string directory_;
  // Of that directory, until the session has ended.
  FileDescriptor process_lock_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_SESSION_H_
