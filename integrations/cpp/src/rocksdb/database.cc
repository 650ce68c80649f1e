#include "database.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "errors.h"
#include "files.h"
#include "record_log.h"

namespace quorumshift {
namespace {

// - Later table formats, XXH3 and other codecs are unreadable for RocksDB 6.17.
// - Naming Snappy makes a RocksDB without it fail at once, and not at the first compressed table.
// - Preallocation would take 13 MiB for each idle group.
// - The store caches the entries that it has read, so that groups need no block caches.
const char kOptions[] =
    "compression=kSnappyCompression;allow_fallocate=false;write_buffer_size=8388608;"
    "max_open_files=64;max_file_opening_threads=1;level_compaction_dynamic_level_bytes=false;"
    "wal_recovery_mode=kPointInTimeRecovery;max_manifest_file_size=8388608;"
    "info_log_level=WARN_LEVEL;keep_log_file_num=2;stats_dump_period_sec=0;"
    "stats_persist_period_sec=0;block_based_table_factory="
    "{format_version=4;checksum=kCRC32c;block_size=65536;no_block_cache=true}";

// As in storage/families/rocksdb/reclaim-space.ts.
constexpr uint64_t kMinReclaimedBytes = 1 << 20, kMaxRewriteFactor = 4;
// A removal frees neither the memtable nor the write-ahead log, and each one in the memtable slows
// reads down. A flush ends both.
constexpr uint64_t kMinFlushedBytes = 512 << 10;
constexpr int kMaxUnflushedRemovals = 64;
// On a full disk, a RocksDB with assertions aborts the process while it opens.
constexpr uint64_t kMinFreeBytes = 64 << 10;

bool is_full(const std::string& path) {
  struct statvfs disk;
  if (statvfs(path.c_str(), &disk) != 0 || disk.f_blocks == 0) return false;
  return disk.f_frsize * (geteuid() == 0 ? disk.f_bfree : disk.f_bavail) < kMinFreeBytes;
}

Owned<rocksdb_readoptions_t> read_options() {
  return {rocksdb_readoptions_create(), rocksdb_readoptions_destroy};
}

}  // namespace

void DatabaseWrite::put(const std::string& key, const std::string& value) {
  rocksdb_writebatch_put(batch_.get(), key.data(), key.size(), value.data(), value.size());
}

void DatabaseWrite::remove(const KeyRange& keys) {
  if (keys.start >= keys.end) return;
  rocksdb_writebatch_delete_range(batch_.get(), keys.start.data(), keys.start.size(),
                                  keys.end.data(), keys.end.size());
}

Status Database::open() {
  if (is_full(path_)) return io_failed("open", path_, ENOSPC);
  const Status intact = require_intact_logs(path_);
  if (!intact.ok()) return intact;
  const Owned<rocksdb_options_t> defaults(rocksdb_options_create(), rocksdb_options_destroy),
      options(rocksdb_options_create(), rocksdb_options_destroy);
  char* error = nullptr;
  rocksdb_get_options_from_string(defaults.get(), kOptions, options.get(), &error);
  if (error == nullptr) db_.reset(rocksdb_open(options.get(), path_.c_str(), &error));
  rocksdb_writeoptions_set_sync(synced_.get(), 1);
  return status_of("open", error);
}

void Database::close() {
  if (compaction_.valid()) {
    rocksdb_cancel_all_background_work(db_.get(), 1);
    compaction_.get();
  }
  db_.reset();
}

Status Database::status_of(const char* action, char* error) const {
  if (error == nullptr) return Status();
  const std::string text = error;
  rocksdb_free(error);
  if (text.rfind("Corruption", 0) == 0) return damaged(path_, text);
  return failed("io.failed", std::string("Cannot ") + action + " " + path_ + ": " + text,
                "Check the disk and its permissions, and that RocksDB was built with Snappy.");
}

Status Database::get(const std::string& key, std::string* value) const {
  char* error = nullptr;
  size_t size = 0;
  char* found = rocksdb_get(db_.get(), read_options().get(), key.data(), key.size(), &size, &error);
  value->assign(found == nullptr ? "" : found, size);
  rocksdb_free(found);
  return status_of("read", error);
}

Status Database::scan(const KeyRange& keys, Order order, const Visitor& visit) const {
  const auto options = read_options();
  rocksdb_readoptions_set_iterate_lower_bound(options.get(), keys.start.data(), keys.start.size());
  rocksdb_readoptions_set_iterate_upper_bound(options.get(), keys.end.data(), keys.end.size());
  const Owned<rocksdb_iterator_t> rows(rocksdb_create_iterator(db_.get(), options.get()),
                                       rocksdb_iter_destroy);
  const bool ascends = order == Order::kAscending;
  const auto begin = ascends ? rocksdb_iter_seek_to_first : rocksdb_iter_seek_to_last;
  const auto step = ascends ? rocksdb_iter_next : rocksdb_iter_prev;
  for (begin(rows.get()); rocksdb_iter_valid(rows.get()); step(rows.get())) {
    size_t key_size, size;
    const char* key = rocksdb_iter_key(rows.get(), &key_size);
    const char* value = rocksdb_iter_value(rows.get(), &size);
    if (!visit(std::string(key, key_size), value, size)) break;
  }
  char* error = nullptr;
  rocksdb_iter_get_error(rows.get(), &error);
  return status_of("read", error);
}

Status Database::write(const DatabaseWrite& write) {
  char* error = nullptr;
  rocksdb_write(db_.get(), synced_.get(), write.batch_.get(), &error);
  if (error != nullptr) {
    sync_logs(path_);
    return status_of("write", error);
  }
  // Not every RocksDB syncs the name of a new write-ahead log with the first write to it.
  uint64_t version = 0;
  rocksdb_property_int(db_.get(), "rocksdb.current-super-version-number", &version);
  if (version != 0 && version == named_version_) return Status();
  named_version_ = version;
  return make_durable(path_);
}

Status Database::flush(bool waits) {
  const Owned<rocksdb_flushoptions_t> options(rocksdb_flushoptions_create(),
                                              rocksdb_flushoptions_destroy);
  rocksdb_flushoptions_set_wait(options.get(), waits);
  char* error = nullptr;
  rocksdb_flush(db_.get(), options.get(), &error);
  return status_of("flush", error);
}

uint64_t Database::table_bytes(const KeyRange& keys) const {
  const char *start = keys.start.data(), *end = keys.end.data();
  const size_t start_size = keys.start.size(), end_size = keys.end.size();
  uint64_t bytes = 0;
  char* error = nullptr;
  rocksdb_approximate_sizes(db_.get(), 1, &start, &start_size, &end, &end_size, &bytes, &error);
  return status_of("measure", error).ok() ? bytes : 0;
}

void Database::reclaim(const KeyRange& removed, const KeyRange& kept) {
  uint64_t unflushed = 0;
  rocksdb_property_int(db_.get(), "rocksdb.cur-size-active-mem-table", &unflushed);
  if (++unflushed_removals_ >= kMaxUnflushedRemovals || unflushed >= kMinFlushedBytes) {
    // After a failure, the next removal tries again.
    if (flush(false).ok()) unflushed_removals_ = 0;
  }
  const uint64_t worthwhile = std::max(kMinReclaimedBytes, table_bytes(kept) / kMaxRewriteFactor);
  if (table_bytes(removed) < worthwhile) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  removed_ = std::make_unique<KeyRange>(removed);
  if (is_compacting_) return;
  is_compacting_ = true;
  compaction_ = std::async(std::launch::async, [this] { compact_removed(); });
}

void Database::compact_removed() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (const std::unique_ptr<KeyRange> keys = std::move(removed_)) {
    lock.unlock();
    rocksdb_compact_range(db_.get(), keys->start.data(), keys->start.size(), keys->end.data(),
                          keys->end.size());
    lock.lock();
  }
  is_compacting_ = false;
}

}  // namespace quorumshift
