#include "session.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <random>
#include <utility>

#include "errors.h"
#include "path_lock.h"

namespace quorumshift {
namespace {

constexpr uint32_t kProtocolMajor = 1;
// From this minor on a session can be resumed, and no other process's.
constexpr uint32_t kProtocolMinor = 1;
constexpr uint32_t kWriteConnectionsMinor = 6;
constexpr uint32_t kWholeTreesMinor = 8;

// How long the end of a store may wait for its host.
constexpr std::chrono::milliseconds kFarewell{1000};

std::string program_name() {
  std::ifstream file("/proc/self/comm");
  std::string name;
  std::getline(file, name);
  return (name.empty() ? "a program" : name) + " (pid " + std::to_string(getpid()) + ")";
}

// Names one life of a store, so that the host tells its session from another's.
std::string new_opener() {
  std::random_device random;
  std::string name;
  for (int i = 0; i < 32; ++i) name += "0123456789abcdef"[random() % 16];
  return name;
}

Status too_old(const protocol::DescribeResponse& host) {
  const std::string needed = std::to_string(kProtocolMajor) + "." + std::to_string(kProtocolMinor);
  return failed("client.host-version",
                "This client needs protocol " + needed + " or a later " +
                    std::to_string(kProtocolMajor) + ".x, but the storage host has version " +
                    std::to_string(host.protocol_major()) + "." +
                    std::to_string(host.protocol_minor()),
                "Upgrade whichever of the two is older.");
}

std::string replica_name(const protocol::ReplicaName& replica) {
  return replica.cluster() + "/" + replica.member();
}

}  // namespace

std::string client_name(const Options& options) {
  return options.client.empty() ? program_name() : options.client;
}

std::chrono::milliseconds Pauses::next() {
  const std::chrono::milliseconds first{20}, longest{200}, pause = next_;
  next_ = std::min(std::max(first, 2 * pause), longest);
  return pause;
}

Session::Session(const Options& options, Check check)
    : client_(HostClient::of(options.socket)),
      check_(std::move(check)),
      registration_(options.registration),
      says_(client_name(options)),
      opener_(new_opener()),
      is_exclusive_(options.exclusive),
      notices_(options.logger, options.cluster + "/" + options.member),
      writes_(options.socket) {
  replica_.set_cluster(options.cluster);
  replica_.set_member(options.member);
}

Answer Session::open(const WaitLimit& limit) {
  return resume(0, limit);
}

Answer Session::resume(uint64_t epoch, const WaitLimit& limit) {
  std::unique_lock<std::mutex> lock(mutex_);
  while (is_opening_ && epoch_ == epoch && failure_.ok()) {
    if (limit.deadline() == WaitLimit::Clock::time_point::max()) {
      changed_.wait(lock);
    } else if (changed_.wait_until(lock, limit.deadline()) == std::cv_status::timeout) {
      return timed_out(replica_name(replica_), Status());
    }
  }
  if (!failure_.ok()) return refused(failure_);
  if (epoch_ != epoch) return Answer();
  is_opening_ = true;
  lock.unlock();
  Answer answer = open_until_answered(epoch, limit);
  lock.lock();
  is_opening_ = false;
  changed_.notify_all();
  return answer;
}

Answer Session::open_until_answered(uint64_t resumes, const WaitLimit& limit) {
  for (Pauses pauses;;) {
    Answer answer = open_once("Open", resumes, limit);
    switch (answer.outcome) {
      case Outcome::kRefused:
        fail(answer.status);
        return answer;
      case Outcome::kBusy:
      case Outcome::kInterrupted:
      case Outcome::kDiskFailed:
        answer = pause(&pauses, answer, limit);
        if (!answer.ok()) return answer;
        break;
      default:
        return answer;
    }
  }
}

protocol::RegisterRequest Session::registration_request() const {
  protocol::RegisterRequest request;
  *request.mutable_replica() = replica_;
  request.set_client(says_);
  request.set_create(registration_->create);
  if (registration_->meta.empty()) {
    request.set_uri(registration_->log);
  } else {
    protocol::StorageUris& uris = *request.mutable_uris();
    uris.set_log(registration_->log);
    uris.set_meta(registration_->meta);
    uris.set_snapshot(registration_->snapshot);
    uris.set_group_id(registration_->group_id);
  }
  return request;
}

Answer Session::register_replica(const WaitLimit& limit) {
  if (registration_ == nullptr) return Answer();
  const protocol::RegisterRequest request = registration_request();
  protocol::RegisterResponse response;
  const Answer answer = client_->unary("Register", request, &response, limit);
  return is_unimplemented(answer.status) ? Answer() : answer;
}

Answer Session::describe(const WaitLimit& limit) {
  protocol::DescribeResponse host;
  const Answer answer = client_->unary("Describe", protocol::DescribeRequest(), &host, limit);
  if (!answer.ok()) return answer;
  if (host.protocol_major() != kProtocolMajor || host.protocol_minor() < kProtocolMinor) {
    return refused(too_old(host));
  }
  max_write_bytes_ = host.max_write_bytes();
  has_write_connections_ = host.protocol_minor() >= kWriteConnectionsMinor;
  has_whole_trees_ = host.protocol_minor() >= kWholeTreesMinor;
  const std::lock_guard<std::mutex> lock(mutex_);
  const bool is_told = !host.state_dir().empty();
  directory_ = is_told ? host.state_dir() + "/replicas/" + replica_name(replica_) : "";
  return answer;
}

Answer Session::meet(const WaitLimit& limit) {
  const Answer answer = describe(limit);
  if (!answer.ok()) return answer;
  const Status excluded = exclude_others(directory());
  return excluded.ok() ? answer : Answer{Outcome::kBusy, excluded};
}

Status Session::exclude_others(const std::string& directory) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!is_exclusive_ || process_lock_.is_open() || directory.empty()) return Status();
  const Status status = lock_path(directory, O_RDONLY | O_DIRECTORY, &process_lock_);
  return status.is(kLocked) ? status : Status();
}

std::string Session::directory() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return directory_;
}

Answer Session::open_once(const std::string& method, uint64_t resumes, const WaitLimit& limit) {
  Answer answer = describe(limit);
  // One that is taken is known to the host.
  if (answer.ok() && method != "Take") answer = register_replica(limit);
  if (!answer.ok()) return answer;
  // The host knows the replica now, so its directory is there.
  const Status excluded = exclude_others(directory());
  if (!excluded.ok() && resumes == 0) return Answer{Outcome::kBusy, excluded};
  protocol::OpenRequest request;
  *request.mutable_replica() = replica_;
  request.set_client(says_);
  request.set_protocol_major(kProtocolMajor);
  request.set_opener(opener_);
  request.set_resumes(resumes);
  protocol::OpenResponse opened;
  answer = client_->unary(method, request, &opened, limit);
  // Of a session that is opened, being fenced is final. The other reasons to open again are the
  // host's own: it closes, or another process has the instance.
  if (answer.status.is(kFenced)) answer.outcome = Outcome::kRefused;
  if (!answer.ok()) return answer;
  const Status checked = check_(opened.state());
  if (!checked.ok()) return refused(checked);
  {
    std::lock_guard<std::mutex> lock(mutex_);
    epoch_ = opened.epoch();
  }
  notices_.say(LogLevel::kInfo, "session " + std::to_string(opened.epoch()) + " is open");
  return Answer();
}

Answer Session::pause(Pauses* pauses, const Answer& reason, const WaitLimit& limit) {
  // Fenced: another thread has resumed the session, or resuming it says that it is over.
  if (!reason.status.is(kFenced)) {
    const bool is_locked = reason.status.is(kLocked);
    notices_.repeat((is_locked ? "waits for another process: " : "waits for the storage host: ") +
                    reason.status.text());
  }
  switch (limit.pause(pauses->next())) {
    case Waited::kReady:
      return Answer();
    case Waited::kTimeout:
      return timed_out(replica_name(replica_), reason.status);
    case Waited::kEnded:
      break;
  }
  return Answer{Outcome::kClosed, closed()};
}

void Session::close() {
  const bool is_open = failure().ok();
  fail(closed());
  end_.set();
  protocol::CloseSessionRequest request;
  *request.mutable_replica() = replica_;
  request.set_epoch(epoch());
  if (is_open && request.epoch() != 0) {
    // A host that is away, or of an earlier release, needs no farewell.
    protocol::CloseSessionResponse response;
    const EndSignal never;
    client_->unary("CloseSession", request, &response, WaitLimit(never, kFarewell));
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  process_lock_ = FileDescriptor();
}

void Session::fail(const Status& reason) {
  {
    std::lock_guard<std::mutex> lock(mutex_);
    if (!failure_.ok()) return;
    failure_ = reason;
    if (!reason.is(kClosed)) process_lock_ = FileDescriptor();
    changed_.notify_all();
  }
  if (!reason.is(kClosed)) notices_.say(LogLevel::kError, "the store has failed: " + reason.text());
}

Status Session::failure() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return failure_;
}

uint64_t Session::epoch() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return epoch_;
}

Answer Session::write(protocol::WriteRequest* change, const WaitLimit& limit, bool waits_for_disk) {
  *change->mutable_replica() = replica_;
  const auto call = [&](uint64_t epoch) {
    change->set_epoch(epoch);
    if (has_write_connections_) return writes_.write(change, limit);
    protocol::WriteResponse response;
    return client_->unary("WriteOne", *change, &response, limit);
  };
  return in_session(call, limit, waits_for_disk);
}

Answer Session::in_session(const std::function<Answer(uint64_t)>& call, const WaitLimit& limit,
                           bool waits_for_disk) {
  for (Pauses pauses;;) {
    const Status ended = failure();
    if (!ended.ok()) return refused(ended);
    const uint64_t given = epoch();
    const Answer answer = call(given);
    const bool is_interrupted = answer.outcome == Outcome::kInterrupted ||
                                (answer.outcome == Outcome::kDiskFailed && waits_for_disk);
    if (!is_interrupted && answer.outcome != Outcome::kBusy) return answer;
    const Answer paused = pause(&pauses, answer, limit);
    if (!paused.ok()) return paused;
    if (!is_interrupted) continue;
    const Answer resumed = resume(given, limit);
    if (!resumed.ok()) return resumed;
  }
}

Answer Session::ask(const std::function<Answer()>& call, const WaitLimit& limit) {
  for (Pauses pauses;;) {
    const Status ended = failure();
    if (!ended.ok()) return refused(ended);
    const Answer answer = call();
    if (answer.outcome != Outcome::kInterrupted && answer.outcome != Outcome::kBusy) return answer;
    const Answer paused = pause(&pauses, answer, limit);
    if (!paused.ok()) return paused;
  }
}

}  // namespace quorumshift
