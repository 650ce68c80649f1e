#include "replica.h"

#include <braft/configuration_manager.h>
#include <butil/logging.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "existing_data.h"
#include "failure.h"
#include "snapshot_cache.h"
#include "store_log.h"
#include "store_meta.h"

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
  if (store_ != nullptr) store_->close();
  if (database_ != nullptr) database_->close();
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
    const Status status = OwnStorage::begin(uri_.options, uri_.means, &own_);
    if (!status.ok()) return status;
  } else if (!uri_.means.create.empty()) {
    // The storage host would create another family.
    return Status{"io.failed", "Cannot make " + uri_.snapshots, "Check the disk and permissions."};
  }
  bool is_own = own_ != nullptr && own_->is_locked();
  if (is_own) {
    const Status opened = own_->open_own([this] { return open_database(nullptr); });
    if (!opened.ok() && own_->is_locked()) return opened;
    is_own = opened.ok();
    LOG_IF(WARNING, !is_own) << name()
                             << " leaves its storage to the storage host: " << opened.text();
  }
  if (!is_own) {
    std::shared_ptr<Store> store;
    const Status status = own_ ? own_->use_host(&store) : Store::open(uri_.options, &store);
    if (!status.ok()) return status;
    use_host(std::move(store));
  }
  if (own_ == nullptr) return Status();
  is_opening_ = true;
  gate_.pin();
  own_->follow([this] { give_to_host(); }, [this] { take_from_host(); });
  return Status();
}

Status Replica::open_database(const LeftStorage* known) {
  const std::string& uri = own_->places().log;
  if (uri.rfind("rocksdb://", 0) != 0) return Status();
  RocksDbStore::Options options;
  options.directory = path_of(uri);
  options.is_locked = true;
  options.known = known;
  std::shared_ptr<RocksDbStore> opened;
  const Status status = RocksDbStore::open(options, &opened);
  if (!status.ok()) return status;
  // A handover reads it outside of the gate.
  std::atomic_store(&database_, opened);
  log_.reset(new StoreLog<RocksDbStore>(database_));
  meta_.reset(new StoreMeta<RocksDbStore>(database_));
  return status;
}

void Replica::use_host(std::shared_ptr<Store> store) {
  log_.reset(new StoreLog<Store>(store));
  meta_.reset(new StoreMeta<Store>(store));
  store_ = std::move(store);
}

int Replica::open_log(braft::ConfigurationManager* configurations) {
  const Call call(this);
  if (database_ != nullptr && !database_->failure().ok()) {
    // The node before this one has ended after a failed write (LOG-8).
    database_->close();
    if (const int failed = errno_of(open_database(nullptr), "open the log")) return failed;
  }
  if (store_ == nullptr && database_ == nullptr) {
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
  if (store_ == nullptr && database_ == nullptr) {
    meta_.reset(braft::RaftMetaStorage::create(own_->places().meta));
  }
  return meta_ == nullptr ? butil::Status(EINVAL, "no such storage") : meta_->init();
}

std::string Replica::snapshots() const {
  return store_ == nullptr ? own_snapshots() : uri_.snapshots;
}

std::string Replica::own_snapshots() const {
  const auto database = std::atomic_load(&database_);
  return database != nullptr ? database->snapshots() : path_of(own_->places().snapshot);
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

}  // namespace quorumshift
