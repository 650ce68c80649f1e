// Moves the storage of a Replica to the storage host and back.
#include <braft/configuration_manager.h>
#include <butil/logging.h>
#include <butil/time.h>

#include <cstring>

#include "durable.h"
#include "existing_data.h"
#include "replica.h"
#include "snapshot_cache.h"
#include "snapshot_files.h"

namespace quorumshift {
namespace {

Status cannot_open(const std::string& reason) {
  return Status{"io.failed", "Cannot open the storage, because " + reason, "See the node's log."};
}

}  // namespace

void Replica::give_to_host() {
  const std::string snapshots = own_snapshots();
  DurableDirectory log(path_of(own_->places().log));
  butil::Timer begun;
  for (;;) {
    int64_t copied = 0;
    const butil::Status status = copy_latest_snapshot(snapshots, uri_.snapshots, &copied);
    if (!status.ok()) return own_->postpone(status.error_str());
    // braft syncs a segment that it closes only if it is told to, and no names of files.
    if (const int failed = log.sync()) {
      return own_->postpone(std::string("cannot sync the log (") + strerror(failed) + ")");
    }
    const auto database = std::atomic_load(&database_);
    const Status flushed = database == nullptr ? Status() : database->flush();
    if (!flushed.ok()) return own_->postpone(flushed.text());
    if (!gate_.begin_change()) return;
    begun.start();
    if (latest_snapshot(snapshots) == copied && log.sync() == 0) break;
    gate_.end_change();
  }
  const LeftStorage left = describe();
  gate_.hold(left);
  close_own();
  begun.stop();
  const int64_t closed_us = begun.u_elapsed();
  std::shared_ptr<Store> store;
  const Status given = own_->give(left, &store);
  if (own_->is_locked()) {
    LOG(WARNING) << name() << " keeps its storage: " << given.text();
    const Status opened = reopen_own(left);
    if (!opened.ok()) {
      LOG(ERROR) << name() << " needs the storage host: " << opened.text();
      close_own();
      own_->use_host(&store, &left);
    }
  }
  if (!own_->is_locked()) {
    use_host(std::move(store));
    point_snapshots(uri_.snapshots, uri_.snapshots);
  }
  gate_.end_change();
  begun.stop();
  if (given.ok()) {
    LOG(INFO) << name() << " has handed its storage over to the storage host, and writes waited "
              << begun.u_elapsed() << " us, including " << closed_us << " us to close it";
  }
}

void Replica::take_from_host() {
  if (!gate_.begin_change()) return;
  butil::Timer paused(butil::Timer::STARTED), opening;
  SnapshotMetadata held;
  store_->latest_snapshot(&held);
  const int64_t snapshot = held.last_included_index;
  if (has_snapshots_ && latest_snapshot(uri_.snapshots) != snapshot) {
    gate_.end_change();
    return own_->postpone("the storage host could not store the latest snapshot");
  }
  const LeftStorage left = describe();
  gate_.hold(left);
  const auto open = [&] {
    opening.start();
    Status status = reopen_own(left);
    const std::string directory = own_snapshots();
    if (status.ok() && has_snapshots_ &&
        (latest_snapshot(directory) != snapshot ||
         point_snapshots(uri_.snapshots, directory) != 0)) {
      status = cannot_open("the snapshot in \"" + directory + "\" is missing or cannot be linked");
    }
    if (!status.ok()) close_own();
    opening.stop();
    return status;
  };
  // Closing it calls the storage host, for which writes need not wait.
  const std::shared_ptr<Store> session = store_;
  const bool is_own = own_->take_back(left, open, &store_).ok();
  if (!is_own) use_host(store_);
  gate_.end_change();
  paused.stop();
  if (!is_own) return;
  keep_only_snapshot(uri_.snapshots, 0);
  LOG(INFO) << name() << " has taken its storage back, and writes paused " << paused.u_elapsed()
            << " us, including " << opening.u_elapsed() << " us to open it";
}

Status Replica::reopen_own(const LeftStorage& left) {
  Status status = open_database(&left);
  if (status.ok() && database_ == nullptr) status = require_log_meta(path_of(own_->places().log));
  if (!status.ok()) return status;
  if (database_ == nullptr) {
    // braft has read the configurations before.
    braft::ConfigurationManager known;
    log_.reset(braft::LogStorage::create(own_->places().log));
    meta_.reset(braft::RaftMetaStorage::create(own_->places().meta));
    const bool is_open = log_ && meta_ && log_->init(&known) == 0 && meta_->init().ok();
    if (!is_open) return cannot_open("braft refuses its files");
  }
  const LeftStorage found = describe();
  const bool is_same = found.first_index == left.first_index &&
                       found.last_index == left.last_index && found.terms == left.terms &&
                       found.saved_term >= left.saved_term;
  return is_same ? status : cannot_open("its log or term is not what the node has written");
}

void Replica::close_own() {
  log_.reset();
  meta_.reset();
  database_.reset();
}

LeftStorage Replica::describe() {
  LeftStorage left = LeftStorage::of(log_->first_log_index(), log_->last_log_index(),
                                     [this](int64_t index) { return log_->get_term(index); });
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
