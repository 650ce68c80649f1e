#include "replica.h"

#include <braft/configuration_manager.h>
#include <butil/logging.h>
#include <butil/time.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "durable.h"
#include "existing_data.h"
#include "failure.h"
#include "host_log.h"
#include "host_meta.h"
#include "snapshot_cache.h"

namespace quorumshift {
namespace {

struct Place {
  // Held while it opens: whoever else wants it waits for it, and nobody for another replica's.
  std::mutex opening;
  std::weak_ptr<Replica> replica;
};

// Never deleted: threads of braft may outlive main().
std::mutex* const g_mutex = new std::mutex;
auto* const g_places = new std::map<std::string, std::shared_ptr<Place>>;

std::shared_ptr<Place> place_of(const Options& options) {
  const std::lock_guard<std::mutex> lock(*g_mutex);
  std::shared_ptr<Place>& place =
      (*g_places)[options.cluster + "/" + options.member + "/" + options.socket];
  if (place == nullptr) place = std::make_shared<Place>();
  return place;
}

bool has_started_before(const ReplicaUri& uri) {
  struct stat about;
  return lstat(snapshot_link(uri.snapshots).c_str(), &about) == 0 ||
         lstat((uri.snapshots + "/replica").c_str(), &about) == 0;
}

}  // namespace

Status Replica::share(const ReplicaUri& uri, std::shared_ptr<Replica>* replica) {
  return result_of(wait_yielding, [&] { return share_blocking(uri, replica); });
}

Status Replica::share_blocking(const ReplicaUri& uri, std::shared_ptr<Replica>* replica) {
  static const int is_registered = std::atexit([] {
    std::vector<std::shared_ptr<Replica>> open;
    {
      const std::lock_guard<std::mutex> lock(*g_mutex);
      for (const auto& place : *g_places) open.push_back(place.second->replica.lock());
    }
    for (const std::shared_ptr<Replica>& one : open) {
      if (one != nullptr) one->close();
    }
  });
  static_cast<void>(is_registered);
  const std::shared_ptr<Place> place = place_of(uri.options);
  const std::lock_guard<std::mutex> lock(place->opening);
  std::shared_ptr<Replica> known = place->replica.lock();
  if (known == nullptr || known->has_failed()) {
    // It would keep the new one waiting.
    if (known != nullptr) known->close();
    known.reset(new Replica(uri));
    const Status status = known->open();
    if (!status.ok()) return status;
    place->replica = known;
  }
  *replica = std::move(known);
  return Status();
}

Replica::~Replica() {
  wait_under_lock([this] { close(); });
}

void Replica::close() {
  gate_.close();
  if (own_ != nullptr) own_->close();
  if (watcher_.joinable()) watcher_.join();
  if (store_ != nullptr) store_->close();
}

bool Replica::has_failed() {
  const Call call(this);
  return call.store() != nullptr && !call.store()->failure().ok();
}

Status Replica::open() {
  const bool registers = uri_.options.registration != nullptr;
  // Later, the paths may be in the middle of a migration, and the storage host checks them.
  if (registers && !has_started_before(uri_)) {
    const Status whole = require_whole_state(uri_);
    if (!whole.ok()) return whole;
  }
  if (uri_.keeps_storage && make_directory(uri_.snapshots) == 0) {
    const OwnStorage::Means means = {uri_.snapshots + "/replica", {"local"}};
    const Status status = OwnStorage::begin(uri_.options, means, &own_);
    if (!status.ok()) return status;
  }
  if (own_ != nullptr) {
    is_opening_ = true;
    gate_.pin();
    watcher_ = std::thread([this] { own_->watch([this] { give_to_host(); }); });
    return Status();
  }
  std::shared_ptr<Store> store;
  const Status status = Store::open(uri_.options, &store);
  if (status.ok()) use_host(std::move(store));
  return status;
}

void Replica::use_host(std::shared_ptr<Store> store) {
  log_.reset(new HostLog(store));
  meta_.reset(new HostMeta(store));
  store_ = std::move(store);
}

int Replica::open_log(braft::ConfigurationManager* configurations) {
  const Call call(this);
  if (store_ == nullptr) {
    const Status whole = require_log_meta(path_of(own_->places().log));
    if (!whole.ok()) return errno_of(whole, "open the log");
    // A node that has ended may have left its own.
    log_.reset(braft::LogStorage::create(own_->places().log));
  }
  const int failed = log_ == nullptr ? EINVAL : log_->init(configurations);
  if (is_opening_ && !failed) {
    is_opening_ = false;
    gate_.unpin();
  }
  return failed;
}

butil::Status Replica::open_meta() {
  const Call call(this);
  if (store_ == nullptr) meta_.reset(braft::RaftMetaStorage::create(own_->places().meta));
  return meta_ == nullptr ? butil::Status(EINVAL, "no such storage") : meta_->init();
}

std::string Replica::snapshots() const {
  return store_ == nullptr ? path_of(own_->places().snapshot) : uri_.snapshots;
}

int64_t Replica::first_needed(int64_t wanted) const {
  if (store_ == nullptr || !has_snapshots_) return wanted;
  SnapshotMetadata held;
  store_->latest_snapshot(&held);
  return std::min(wanted, held.last_included_index + 1);
}

template <typename OfLeft, typename OfLog>
int64_t Replica::answer(OfLeft of_left, OfLog of_log) {
  const auto left = gate_.begin_short_call();
  if (left != nullptr) return of_left(*left);
  const int64_t found = of_log(log_.get());
  gate_.end_call();
  return found;
}

int64_t Replica::first_log_index() {
  return answer([](const LeftStorage& left) { return left.first_index; },
                [](braft::LogStorage* log) { return log->first_log_index(); });
}

int64_t Replica::last_log_index() {
  return answer([](const LeftStorage& left) { return left.last_index; },
                [](braft::LogStorage* log) { return log->last_log_index(); });
}

int64_t Replica::term(int64_t index) {
  return answer([index](const LeftStorage& left) { return left.term_at(index); },
                [index](braft::LogStorage* log) { return log->get_term(index); });
}

void Replica::give_to_host() {
  const std::string snapshots = this->snapshots();
  DurableDirectory log(path_of(own_->places().log));
  const std::string name = uri_.options.cluster + "/" + uri_.options.member;
  butil::Timer begun;
  for (;;) {
    int64_t copied = 0;
    const butil::Status status = copy_latest_snapshot(snapshots, uri_.snapshots, &copied);
    if (!status.ok()) return own_->postpone(status.error_str());
    // braft syncs a segment that it closes only if it is told to, and no names of files.
    if (const int failed = log.sync()) {
      return own_->postpone(std::string("cannot sync the log (") + strerror(failed) + ")");
    }
    if (!gate_.begin_change()) return;
    begun.start();
    if (latest_snapshot(snapshots) == copied && log.sync() == 0) break;
    gate_.end_change();
  }
  const LeftStorage left = describe_own();
  gate_.hold(left);
  log_.reset();
  meta_.reset();
  begun.stop();
  const int64_t closed_us = begun.u_elapsed();
  std::shared_ptr<Store> store;
  const Status given = own_->give(left, &store);
  if (own_->is_locked()) {
    LOG(WARNING) << name << " keeps its storage: " << given.text();
    reopen_own();
  } else {
    use_host(std::move(store));
    point_snapshots(uri_.snapshots, uri_.snapshots);
  }
  gate_.end_change();
  begun.stop();
  if (given.ok()) {
    LOG(INFO) << name << " has handed its storage over to the storage host, and writes waited "
              << begun.u_elapsed() << " us, including " << closed_us << " us to close it";
  }
}

void Replica::reopen_own() {
  // braft has read the configurations before.
  braft::ConfigurationManager known;
  log_.reset(braft::LogStorage::create(own_->places().log));
  meta_.reset(braft::RaftMetaStorage::create(own_->places().meta));
  if (log_->init(&known) == 0 && meta_->init().ok()) return;
  LOG(ERROR) << "Cannot open the storage again";
}

LeftStorage Replica::describe_own() {
  LeftStorage left;
  left.first_index = log_->first_log_index();
  left.last_index = log_->last_log_index();
  for (int64_t first = left.first_index; first <= left.last_index;) {
    const int64_t term = left.terms[first] = log_->get_term(first);
    // Terms never fall: the next one begins where a search finds it.
    int64_t end = left.last_index + 1;
    while (first + 1 < end) {
      const int64_t middle = first + (end - first) / 2;
      (log_->get_term(middle) == term ? first : end) = middle;
    }
    first = end;
  }
  int64_t term = 0;
  braft::PeerId vote;
  const std::string group = own_->places().group_id;
  // A node that has saved none begins with term 1.
  if (meta_ != nullptr && meta_->get_term_and_votedfor(&term, &vote, group).ok() && term > 1) {
    left.saved_term = term;
  }
  return left;
}

}  // namespace quorumshift
