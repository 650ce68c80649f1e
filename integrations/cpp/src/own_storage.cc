#include "quorumshift/own_storage.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <iterator>
#include <mutex>
#include <utility>

#include "claim.h"
#include "errors.h"
#include "files.h"
#include "holder_file.h"
#include "host_watcher.h"
#include "path_lock.h"
#include "places.h"
#include "replica_links.h"
#include "replica_locks.h"
#include "session.h"

namespace quorumshift {
namespace {

using By = Holder::By;

// How long a start waits for a host that does not answer, while the process has the replica.
// Further replicas of the process do not wait again until it has answered.
constexpr std::chrono::milliseconds kHostPatience{2000};

const char kStorageLost[] = "replica.storage-lost";

// Between attempts to give the replica.
const std::chrono::milliseconds kFirstPause{1000}, kLongestPause{10000};

// Between attempts to take it back. Each pauses writes, so they soon become rare.
const std::chrono::milliseconds kLongestDelay = std::chrono::hours(1);
constexpr int kDelayFactor = 4;
// A storage host that was killed may release its locks just after its connections.
constexpr int kLockAttempts = 4;

bool lacks_descriptors() {
  return !has_descriptors(1);
}

Status needs_host(const std::string& actual) {
  return failed(kNeedsHost, "Cannot open the storage without the storage host, because " + actual,
                "Mount the disk, or start the storage host, which decides whether the node may "
                "start there.");
}

bool is_being_deleted(const std::string& directory) {
  return access((directory + "/tombstone").c_str(), F_OK) == 0;
}

Status half_deleted() {
  return failed(kStorageLost, "Cannot open the replica, because its deletion was interrupted",
                "Delete it again, from the program or with \"quorumshift replica delete\".");
}

// Empty if the bytes are not such a message.
template <typename Message>
Message parsed(const std::string& bytes) {
  Message message;
  return message.ParseFromString(bytes) ? message : Message();
}

Options with_exclusive(Options options, bool is_exclusive) {
  options.exclusive = is_exclusive;
  return options;
}

}  // namespace

std::string path_of(const std::string& uri) {
  const size_t scheme = uri.find("://");
  const size_t begin = scheme == std::string::npos ? 0 : scheme + 3;
  return uri.substr(begin, uri.find('?', begin) - begin);
}

int64_t LeftStorage::term_at(int64_t index) const {
  if (index < first_index || index > last_index) return 0;
  const auto after = terms.upper_bound(index);
  return after == terms.begin() ? 0 : std::prev(after)->second;
}

LeftStorage LeftStorage::of(int64_t first, int64_t last,
                            const std::function<int64_t(int64_t)>& term_of) {
  LeftStorage left;
  left.first_index = first;
  left.last_index = last;
  while (first <= last) {
    const int64_t term = left.terms[first] = term_of(first);
    int64_t end = last + 1;
    while (first + 1 < end) {
      const int64_t middle = first + (end - first) / 2;
      (term_of(middle) == term ? first : end) = middle;
    }
    first = end;
  }
  return left;
}

class OwnStorage::Impl {
 public:
  Impl(const Options& options, const Means& means)
      : options_(with_exclusive(options, false)),
        means_(means),
        session_(with_exclusive(options, true),
                 [](const protocol::ReplicaState&) { return Status(); }),
        notices_(options.logger, options.cluster + "/" + options.member) {}

  // Ok with are_held(): this process has the replica; without: the host.
  Status begin() {
    const WaitLimit own_limit = session_.limit(means_.retry_for);
    bool is_created = false;
    while (holder().by == By::kUnknown) {
      const Status status = find_or_create(&is_created);
      if (status.ok()) break;
      const bool may_pass = status.is(kLocked) || status.is(kNeedsHost) || status.is("io.failed");
      if (!may_pass || !pause_after(status, own_limit)) return status;
    }
    // The storage host adopts a new replica in the background.
    if (is_created && lock(false).ok() && is_locked()) return Status();
    return find_owner(own_limit);
  }

  Status find_owner(const WaitLimit& own_limit) {
    const WaitLimit limit = session_.limit(options_.open_timeout);
    for (Pauses pauses;;) {
      bool is_with_host = false;
      const bool was_ours = holder().by == By::kProcess;
      const WaitLimit patience =
          was_ours || lacks_descriptors() ? session_.limit(kHostPatience) : limit;
      const bool skips_host = was_ours && session_.client().hangs();
      // Keep may give it back to the process: not to a second one.
      Answer asked = skips_host ? timed_out(options_.socket, Status()) : session_.meet(patience);
      if (asked.ok()) asked = ask(patience, &is_with_host);
      if (is_with_host || is_unimplemented(asked.status)) return Status();
      if (asked.outcome == Outcome::kRefused) return asked.status;
      const Status locked = asked.status.is(kLocked) ? asked.status : lock(asked.ok());
      if (locks_.are_held()) {
        for (const std::string& line : unused_uris(*options_.registration, places_)) {
          notices_.say(LogLevel::kWarning, line);
        }
        return Status();
      }
      if (locked.is(kStorageLost)) return locked;
      if (asked.ok() && !locked.ok() && !locked.is(kLocked)) {
        notices_.say(LogLevel::kWarning,
                     "leaves its storage to the storage host: " + locked.text());
        return Status();
      }
      const Status cause = lacks_descriptors() ? io_failed("open", means_.link, EMFILE) : locked;
      if ((cause.is("io.failed") || cause.is(kNeedsHost)) && (was_ours || lacks_descriptors())) {
        if (!pause_after(cause, means_.retry_for.count() > 0 ? own_limit : limit)) return cause;
        continue;
      }
      const Answer waited = wait(&pauses, asked.ok() ? locked : asked.status, limit);
      if (!waited.ok()) return waited.status;
    }
  }

  Status open_own(const std::function<Status()>& open) {
    const WaitLimit limit = session_.limit(means_.retry_for);
    for (;;) {
      const Status status = open();
      if (status.ok()) return status;
      bool is_with_host = false;
      if (!session_.client().hangs() && ask(session_.limit(kHostPatience), &is_with_host).ok()) {
        locks_.release();
        return status;
      }
      if (!pause_after(status, limit)) return status;
    }
  }

  void watch(const std::function<void()>& asked) {
    for (Pauses pauses; is_owner();) {
      const auto take = [&](const protocol::KeepResponse& event) {
        if (event.has_give()) offer(asked);
        return is_owner();
      };
      keep(session_.limit(), take);
      // While no host is there, the process needs none.
      if (!is_owner() || session_.limit().pause(pauses.next()) == Waited::kEnded) return;
    }
  }

  void postpone(const std::string& reason) { postponed_ = reason; }

  Status give(const LeftStorage& left, std::shared_ptr<Store>* store) {
    locks_.release();
    const Status taken = open_store(left, true, store);
    for (Pauses pauses; !taken.ok() && !has_ended_;) {
      // It may have taken the replica before its answer was lost.
      if (holder().by == By::kHost) return open_store(left, false, store);
      const Status locked = lock(false);
      if (locks_.are_held()) return taken;
      wait(&pauses, locked.ok() ? taken : locked, session_.limit());
    }
    return taken;
  }

  Status use_host(std::shared_ptr<Store>* store, const LeftStorage* left) {
    locks_.release();
    if (left != nullptr) return open_store(*left, false, store);
    const Status status = Store::open(options_, store);
    // The directory that excludes other processes may exist only now.
    if (status.ok()) session_.meet(session_.limit(kHostPatience));
    return status;
  }

  bool await_hand_back() {
    auto request = offer_request();
    for (Pauses pauses; !has_ended_;) {
      protocol::HandBackOffer offer;
      const auto read = [&](const char* bytes, size_t size) {
        return offer.ParseFromArray(bytes, static_cast<int>(size));
      };
      const WaitLimit limit = session_.limit();
      const Answer answer = session_.client().streamed("AwaitHandBack", request, read, limit);
      if (offer.directory().empty()) {
        // A storage host of an earlier release may be upgraded.
        limit.pause(answer.outcome == Outcome::kRefused ? kLongestPause : pauses.next());
        continue;
      }
      if (accepts(offer)) return true;
      request = offer_request();
    }
    return false;
  }

  void follow(std::function<void()> asked, std::function<void()> offered) {
    asked_ = std::move(asked);
    offered_ = std::move(offered);
    const std::lock_guard<std::mutex> lock(mutex_);
    if (has_ended_) return;
    watcher_ = HostWatcher::of(options_.socket);
    watcher_->add(this, awaited());
  }

  Status take_back(const LeftStorage& left, const std::function<Status()>& open,
                   std::shared_ptr<Store>* store) {
    Status status = request_storage(**store);
    if (status.ok()) status = open();
    if (status.ok()) {
      delay_ = {};
      store->reset();
      return status;
    }
    locks_.release();
    postponed_ = status.text();
    // A new session makes the storage host take the replica again. If it still has the replica,
    // the old session resumes by itself.
    if (holder().by != By::kHost && (*store)->failure().ok()) open_store(left, false, store);
    return status;
  }

  void close() {
    has_ended_ = true;
    session_.close();
    std::unique_lock<std::mutex> lock(mutex_);
    if (opening_ != nullptr) opening_->close();
    const std::shared_ptr<HostWatcher> watcher = watcher_;
    lock.unlock();
    if (watcher != nullptr) watcher->remove(this);
  }

  const Registration& places() const { return places_; }
  bool is_locked() const { return locks_.are_held(); }

 private:
  bool is_owner() const { return !has_ended_ && locks_.are_held(); }

  template <typename Request>
  Request hand_back_request() const {
    Request request;
    *request.mutable_replica() = session_.replica();
    for (const std::string& scheme : means_.schemes) request.add_schemes(scheme);
    for (const std::string& format : means_.formats) request.add_formats(format);
    return request;
  }

  // Names the last failure, after which the storage host delays its offer.
  protocol::AwaitHandBackRequest offer_request() {
    auto request = hand_back_request<protocol::AwaitHandBackRequest>();
    if (postponed_.empty()) return request;
    notices_.say(LogLevel::kWarning, "cannot take its storage back yet: " + postponed_);
    delay_ = std::min(std::max(kFirstPause, kDelayFactor * delay_), kLongestDelay);
    request.set_failure(std::exchange(postponed_, ""));
    request.set_delay_ms(static_cast<uint32_t>(delay_.count()));
    return request;
  }

  bool accepts(const protocol::HandBackOffer& offer) {
    Status status = remember(offer.directory());
    if (status.ok() && holder().by == By::kUnknown) status = unreadable_holder();
    if (!status.ok()) postponed_ = status.text();
    return status.ok();
  }

  // The owner waits to be asked for the replica, and any other process for an offer.
  Awaited awaited() {
    if (is_locked()) {
      return {
          "Keep", keep_request().SerializeAsString(),
          [](const std::string& event) { return parsed<protocol::KeepResponse>(event).has_give(); },
          [this](const std::string&) {
            if (is_owner()) offer(asked_);
            return awaited();
          }};
    }
    return {"AwaitHandBack", offer_request().SerializeAsString(),
            [](const std::string& event) { return !event.empty(); },
            [this](const std::string& event) {
              if (!has_ended_ && accepts(parsed<protocol::HandBackOffer>(event))) offered_();
              return awaited();
            }};
  }

  // Ok: the locks are held. The holder file decides, because the response may be lost.
  Status request_storage(const Store& store) {
    Status status = store.failure();
    if (!status.ok()) return status;
    auto request = hand_back_request<protocol::HandBackRequest>();
    request.set_epoch(store.epoch());
    protocol::HandBackResponse response;
    const Answer answer = session_.client().unary("HandBack", request, &response, session_.limit());
    Pauses pauses;
    for (int attempt = 0; attempt < kLockAttempts; ++attempt) {
      if (session_.limit().pause(pauses.next()) == Waited::kEnded) return closed();
      status = lock(false);
      if (!status.is(kLocked)) break;
    }
    if (locks_.are_held() || !status.ok()) return status;
    return answer.ok() ? failed("replica.in-use", "A migration needs it again", "") : answer.status;
  }

  Status unreadable_holder() const {
    const std::string file = means_.link + "/holder";
    return io_failed("read", file, access(file.c_str(), R_OK) != 0 ? errno : EIO);
  }

  // Notes what a start without the storage host needs.
  Status remember(const std::string& directory) const {
    return write_links(means_.link, directory, *options_.registration);
  }

  // Without a link to a holder file: creates a new replica, or finds one whose links were deleted.
  Status find_or_create(bool* is_created) const {
    const ReplicaDirectory directory(options_, means_.state_dir);
    const Registration registered = expanded(*options_.registration);
    if (!means_.create.empty()) {
      const Status status = claim_if_new(directory, registered, means_.create, is_created);
      if (!status.ok()) return status;
    }
    if (!directory.found().ok()) return Status();
    if (is_being_deleted(directory.path())) return half_deleted();
    // If the links cannot be written, the start needs the storage host.
    if (directory.accepts(registered)) remember(directory.path());
    return Status();
  }

  // Until the process has given the replica, or nobody waits for it any more.
  void offer(const std::function<void()>& asked) {
    for (auto pause = kFirstPause;; pause = std::min(2 * pause, kLongestPause)) {
      const auto begun = WaitLimit::Clock::now();
      postponed_.clear();
      asked();
      if (postponed_.empty() || !is_owner()) return;
      notices_.repeat("cannot hand over its storage yet: " + postponed_);
      protocol::PostponeRequest request;
      *request.mutable_replica() = session_.replica();
      request.set_reason(postponed_);
      protocol::PostponeResponse response;
      const WaitLimit limit = session_.limit();
      const Answer told = session_.client().unary("Postpone", request, &response, limit);
      // A host that is gone asks again when it is back. One of an earlier release cannot be told.
      if (told.ok() ? !response.asked() : !is_unimplemented(told.status)) return;
      // An attempt may have copied a lot: no more than half of the time is spent on them.
      const auto took =
          std::chrono::duration_cast<std::chrono::milliseconds>(WaitLimit::Clock::now() - begun);
      if (limit.pause(std::max(pause, took)) == Waited::kEnded) return;
    }
  }

  // A store that is not opened fails every call.
  Status open_store(const LeftStorage& left, bool takes, std::shared_ptr<Store>* store) {
    *store = Store::of(options_, left);
    {
      std::lock_guard<std::mutex> lock(mutex_);
      opening_ = *store;
      if (has_ended_) opening_->close();
    }
    const Status status = (*store)->open_left(takes);
    std::lock_guard<std::mutex> lock(mutex_);
    opening_ = nullptr;
    if (!status.ok()) (*store)->close();
    return status;
  }

  Holder holder() const { return read_holder(means_.link + "/holder"); }

  // Takes the locks if the holder file says that this process has the replica, then too.
  // `is_confirmed`: the host has just compared the registration with the storage.
  Status lock(bool is_confirmed) {
    const Holder before = holder();
    if (before.by == By::kUnknown) return unreadable_holder();
    if (before.by != By::kProcess) return Status();
    if (is_being_deleted(means_.link)) return half_deleted();
    Status status = require_own_scheme(before.places.log);
    if (status.ok() && !is_confirmed) status = require_as_before(before.places);
    if (status.ok()) status = session_.exclude_others(means_.link);
    if (status.ok()) status = locks_.take(means_.link + "/lock", path_of(before.places.log));
    if (!status.ok()) return status;
    const Holder holder = this->holder();
    if (holder.by == By::kProcess && holder.places.log == before.places.log &&
        !is_being_deleted(means_.link)) {
      places_ = holder.places;
      // A storage host that was killed may not have synced the file, and a power loss would then
      // bring back its ownership with an outdated watermark.
      const FileDescriptor directory(open(means_.link.c_str(), O_RDONLY | O_CLOEXEC));
      if (!directory.is_open() || fsync(directory.get()) == 0) return Status();
      status = io_failed("sync", means_.link, errno);
    }
    locks_.release();
    return status;
  }

  // Without the host, a process starts only where it had state, and with the registration that the
  // host has accepted (CUT-14).
  Status require_as_before(const Registration& places) const {
    const std::string changed = changed_uri(means_.link, *options_.registration);
    if (!changed.empty()) return needs_host(changed);
    const std::string path = path_of(places.log);
    return has_files(path) ? Status() : needs_host(path + " is missing or empty");
  }

  // An operator may have released storage of a family that only the host can open.
  Status require_own_scheme(const std::string& uri) const {
    for (const std::string& scheme : means_.schemes) {
      if (uri.rfind(scheme + "://", 0) == 0) return Status();
    }
    const std::string family = "quorumshift-" + uri.substr(0, uri.find(':')) + "/";
    for (const std::string& format : means_.formats) {
      if (format.rfind(family, 0) == 0) return Status();
    }
    return failed(kNeedsHost, "Only the storage host can open " + uri, "Start the storage host.");
  }

  // Asks the host who has the replica, and notes where its files are.
  Answer ask(const WaitLimit& limit, bool* is_with_host) {
    Status noted;
    const auto take = [&](const protocol::KeepResponse& event) {
      // A host of an earlier release does not say where its files are.
      *is_with_host = event.has_served() || event.directory().empty();
      if (!*is_with_host) noted = remember(event.directory());
      return false;
    };
    const Answer answer = keep(limit, take);
    return noted.ok() ? answer : refused(noted);
  }

  protocol::KeepRequest keep_request() const {
    protocol::KeepRequest request;
    *request.mutable_registration() = session_.registration_request();
    request.set_whole_tree(options_.whole_tree);
    protocol::ProcessAbilities& abilities = *request.mutable_abilities();
    abilities.set_takes_back(means_.takes_back);
    for (const std::string& format : means_.formats) abilities.add_formats(format);
    for (const std::string& scheme : means_.schemes) request.add_schemes(scheme);
    request.set_is_open(is_locked());
    return request;
  }

  Answer keep(const WaitLimit& limit,
              const std::function<bool(const protocol::KeepResponse&)>& take) {
    const auto read = [&](const char* bytes, size_t size) {
      protocol::KeepResponse event;
      return event.ParseFromArray(bytes, static_cast<int>(size)) && take(event);
    };
    return session_.client().streamed("Keep", keep_request(), read, limit);
  }

  // False once the time is over.
  bool pause_after(const Status& cause, const WaitLimit& limit) {
    notices_.repeat("cannot open its storage yet: " + cause.text());
    return limit.pause(kFirstPause) == Waited::kReady;
  }

  Answer wait(Pauses* pauses, const Status& reason, const WaitLimit& limit) {
    const bool is_locked = reason.is(kLocked);
    notices_.repeat((is_locked ? "waits for another process: " : "waits for the storage host: ") +
                    reason.text());
    switch (limit.pause(pauses->next())) {
      case Waited::kReady:
        return Answer();
      case Waited::kTimeout:
        return timed_out(options_.cluster + "/" + options_.member, reason);
      case Waited::kEnded:
        break;
    }
    return Answer{Outcome::kClosed, closed()};
  }

  // Of the store that has the replica later: the session above excludes others.
  const Options options_;
  const Means means_;
  // Never opened: it has the connection, excludes other processes, and ends waits.
  Session session_;
  Notices notices_;
  ReplicaLocks locks_;
  Registration places_;
  std::atomic<bool> has_ended_{false};
  // Why the last handover in either direction did not happen; otherwise empty.
  std::string postponed_;
  // Before the next attempt to take the replica back.
  std::chrono::milliseconds delay_{0};
  std::mutex mutex_;
  // While the host takes the replica.
  std::shared_ptr<Store> opening_;
  // Those of follow().
  std::function<void()> asked_, offered_;
  std::shared_ptr<HostWatcher> watcher_;
};

OwnStorage::OwnStorage(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
OwnStorage::~OwnStorage() {
  close();
}

Status OwnStorage::begin(const Options& options, const Means& means,
                         std::unique_ptr<OwnStorage>* own) {
  if (options.registration == nullptr) {
    return invalid_argument("Cannot open the storage: Options::registration must say where it is");
  }
  std::unique_ptr<Impl> impl(new Impl(options, means));
  const Status status = impl->begin();
  const bool is_needed = status.ok() && (impl->is_locked() || means.takes_back);
  own->reset(is_needed ? new OwnStorage(std::move(impl)) : nullptr);
  return status;
}

const Registration& OwnStorage::places() const {
  return impl_->places();
}
Status OwnStorage::open_own(const std::function<Status()>& open) {
  return impl_->open_own(open);
}

void OwnStorage::follow(std::function<void()> asked, std::function<void()> offered) {
  impl_->follow(std::move(asked), std::move(offered));
}
void OwnStorage::watch(const std::function<void()>& asked) {
  impl_->watch(asked);
}
void OwnStorage::postpone(const std::string& reason) {
  impl_->postpone(reason);
}
Status OwnStorage::give(const LeftStorage& left, std::shared_ptr<Store>* store) {
  return impl_->give(left, store);
}
Status OwnStorage::use_host(std::shared_ptr<Store>* store, const LeftStorage* left) {
  return impl_->use_host(store, left);
}
bool OwnStorage::await_hand_back() {
  return impl_->await_hand_back();
}
Status OwnStorage::take_back(const LeftStorage& left, const std::function<Status()>& open,
                             std::shared_ptr<Store>* store) {
  return impl_->take_back(left, open, store);
}
bool OwnStorage::is_locked() const {
  return impl_->is_locked();
}
void OwnStorage::close() {
  impl_->close();
}

}  // namespace quorumshift
