#include "own_node.h"

#include <unistd.h>

#include <utility>

using quorumshift::EntryBatch;
using quorumshift::EntryType;
using quorumshift::LeftStorage;
using quorumshift::Options;
using quorumshift::OwnStorage;
using quorumshift::path_of;
using quorumshift::RocksDbStore;
using quorumshift::Status;
using quorumshift::Store;

namespace {

constexpr int64_t kTerm = 1;

}  // namespace

Status OwnNode::open(const Options& options, const OwnStorage::Means& means, bool has_thread) {
  Status status = OwnStorage::begin(options, means, &own_);
  if (!status.ok()) return status;
  if (own_ == nullptr) return Store::open(options, &store_);
  link_ = means.link;
  if (own_->is_locked()) status = own_->open_own([this] { return open_own(); });
  if (!own_->is_locked()) status = own_->use_host(&store_);
  if (!status.ok()) return status;
  if (!has_thread) {
    own_->follow([this] { give(); }, [this] { take_back(); });
    return status;
  }
  watcher_ = std::thread([this, means] {
    for (;;) {
      own_->watch([this] { give(); });
      if (!means.takes_back || !own_->await_hand_back()) return;
      take_back();
    }
  });
  return status;
}

Status OwnNode::open_own() {
  if (access((link_ + ".broken").c_str(), F_OK) == 0) return {"io.failed", "it is broken", ""};
  const std::string& uri = own_->places().log;
  if (uri.rfind("rocksdb:", 0) == 0)
    return RocksDbStore::open({path_of(uri), "", true}, &database_);
  log_.open(path_of(uri));
  return Status();
}

void OwnNode::give() {
  if (access((link_ + ".busy").c_str(), F_OK) == 0) return own_->postpone("its disk is full");
  const std::lock_guard<std::mutex> lock(mutex_);
  const LeftStorage left = describe();
  log_.close();
  database_ = nullptr;
  own_->give(left, &store_);
  if (!own_->is_locked()) return;
  store_ = nullptr;
  if (!open_own().ok()) own_->use_host(&store_);
}

void OwnNode::take_back() {
  const std::lock_guard<std::mutex> lock(mutex_);
  own_->take_back(describe(), [this] { return open_own(); }, &store_);
}

int64_t OwnNode::last_index() const {
  if (store_ != nullptr) return store_->last_index();
  return database_ != nullptr ? database_->last_index() : log_.last_index();
}

LeftStorage OwnNode::describe() const {
  return LeftStorage::of(1, last_index(), [](int64_t) { return kTerm; });
}

Status OwnNode::append(int64_t term, const std::string& payload) {
  const std::lock_guard<std::mutex> lock(mutex_);
  EntryBatch batch(last_index() + 1);
  batch.add(term, EntryType::kData, payload);
  if (store_ != nullptr) return store_->append(std::move(batch));
  if (database_ != nullptr) return database_->append(std::move(batch));
  log_.append(term, payload);
  return Status();
}

std::string OwnNode::state() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return (store_ == nullptr ? "process " : "host ") + std::to_string(last_index());
}

void OwnNode::close() {
  if (own_ != nullptr) own_->close();
  if (watcher_.joinable()) watcher_.join();
  if (store_ != nullptr) store_->close();
  if (database_ != nullptr) database_->close();
}
