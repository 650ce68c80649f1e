#include "database.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "background.h"
#include "errors.h"
#include "files.h"
#include "pool_watch.h"
#include "record_log.h"
#include "write_buffers.h"

namespace quorumshift {
namespace {

// - Later table formats, XXH3 and other codecs are unreadable for RocksDB 6.17.
// - Naming Snappy makes a RocksDB without it fail at once, and not at the first compressed table.
// - Preallocation would take 13 MiB for each idle group.
// - HEADER_LEVEL keeps the file LOG empty. RocksDB 7.8 with assertions, which is Debian's, aborts
//   the process at the next line after one that it could not write.
// - A log is read in order, so ten open tables are enough. That is the least that RocksDB accepts.
const char kOptions[] =
    "compression=kSnappyCompression;allow_fallocate=false;arena_block_size=65536;"
    "max_open_files=20;table_cache_numshardbits=0;"
    "max_file_opening_threads=1;level_compaction_dynamic_level_bytes=false;"
    "wal_recovery_mode=kPointInTimeRecovery;max_manifest_file_size=8388608;"
    "info_log_level=HEADER_LEVEL;keep_log_file_num=2;stats_dump_period_sec=0;"
    "stats_persist_period_sec=0;block_based_table_factory="
    "{format_version=4;checksum=kCRC32c;block_size=65536}";

// As in storage/families/rocksdb/reclaim-space.ts.
constexpr uint64_t kMinReclaimedBytes = 1 << 20, kMaxRewriteFactor = 4;
// A removal frees neither the memtable nor the write-ahead log, and each one in the memtable slows
// reads down. A flush ends both.
constexpr uint64_t kMinFlushedBytes = 512 << 10;
constexpr int kMaxUnflushedRemovals = 64;
// An opening that fails on a full disk leaves files behind, and a start repeats it every second.
constexpr uint64_t kMinFreeBytes = 64 << 10;

// A database needs about ten, and must not take the last ones from the groups that already run.
constexpr int kSpareDescriptors = 32;
// What a write takes in the memtable besides its bytes.
constexpr uint64_t kRowBytes = 32;

bool is_full(const std::string& path) {
  struct statvfs disk;
  if (statvfs(path.c_str(), &disk) != 0 || disk.f_blocks == 0) return false;
  return disk.f_frsize * (geteuid() == 0 ? disk.f_bfree : disk.f_bavail) < kMinFreeBytes;
}

// Removes the block cache of 8 MiB, because the store caches entries itself. In an options string,
// no_block_cache would leave the default cache in use.
void disable_block_cache(rocksdb_options_t* options) {
  const Owned<rocksdb_block_based_table_options_t> tables(rocksdb_block_based_options_create(),
                                                          rocksdb_block_based_options_destroy);
  rocksdb_block_based_options_set_no_block_cache(tables.get(), 1);
  rocksdb_options_set_block_based_table_factory(options, tables.get());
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

Status Database::open(const std::function<Status()>& check) {
  const Status status = require_intact_logs(path_, [&] {
    const Status opened = open_for(Access::kRead);
    return opened.ok() ? check() : opened;
  });
  db_.reset();
  return status.ok() ? open_for(Access::kWrite) : status;
}

Status Database::create() {
  const Status status = make_directories(path_);
  return status.ok() ? open_for(Access::kCreate) : status;
}

Status Database::open_for(Access access) {
  if (is_full(path_)) return io_failed("open", path_, ENOSPC);
  if (!has_descriptors(kSpareDescriptors)) return io_failed("open", path_, EMFILE);
  struct stat about;
  if (stat(path_.c_str(), &about) != 0) return io_failed("open", path_, errno);
  disk_ = about.st_dev;
  const Owned<rocksdb_options_t> defaults(rocksdb_options_create(), rocksdb_options_destroy),
      options(rocksdb_options_create(), rocksdb_options_destroy);
  disable_block_cache(defaults.get());
  rocksdb_options_set_write_buffer_size(defaults.get(), kWriteBufferBytes);
  rocksdb_options_set_create_if_missing(defaults.get(), access == Access::kCreate);
  rocksdb_options_set_error_if_exists(defaults.get(), access == Access::kCreate);
  char* error = nullptr;
  rocksdb_get_options_from_string(defaults.get(), kOptions, options.get(), &error);
  if (error == nullptr) {
    db_.reset(access == Access::kRead
                  ? rocksdb_open_for_read_only(options.get(), path_.c_str(), 0, &error)
                  : rocksdb_open(options.get(), path_.c_str(), &error));
  }
  if (is_open() && access != Access::kRead) {
    PoolWatch::of_process().add(db_.get());
    // A storage host that was killed while it opened the database has left hard links to tables.
    const std::string recovery = path_ + "/quorumshift-recovery";
    if (is_directory(recovery)) (void)remove_tree(recovery);
  }
  rocksdb_writeoptions_set_sync(synced_.get(), 1);
  return status_of("open", error);
}

void Database::close() {
  if (!is_open()) return;
  rocksdb_cancel_all_background_work(db_.get(), 1);
  // Each of these three gives work to the next.
  WriteBuffers::of_process().forget(this);
  Background::flushes(disk_).withdraw(this);
  Background::compactions(disk_).withdraw(this);
  PoolWatch::of_process().remove(db_.get());
  db_.reset();
}

Status Database::status_of(const char* action, char* error) const {
  if (error == nullptr) return Status();
  const std::string text = error;
  rocksdb_free(error);
  if (text.rfind("Corruption", 0) == 0) return damaged(path_, text);
  const char* const remedy =
      text.find("No space left") != std::string::npos
          ? "Free space on that disk, and restart the node."
          : "Check the disk and its permissions, and that RocksDB was built with Snappy.";
  return failed("io.failed", std::string("Cannot ") + action + " " + path_ + ": " + text, remedy);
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
  size_t bytes = 0;
  rocksdb_writebatch_data(write.batch_.get(), &bytes);
  // A failed flush does not undo the write. RocksDB reports it at the next one.
  if (WriteBuffers::of_process().add(this, bytes + kRowBytes)) flush();
  // Not every RocksDB syncs the name of a new write-ahead log with the first write to it.
  uint64_t version = 0;
  rocksdb_property_int(db_.get(), "rocksdb.current-super-version-number", &version);
  if (version != 0 && version == named_version_) return Status();
  named_version_ = version;
  return make_durable(path_);
}

Status Database::flush() {
  WriteBuffers::of_process().forget(this);
  const Owned<rocksdb_flushoptions_t> options(rocksdb_flushoptions_create(),
                                              rocksdb_flushoptions_destroy);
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

void Database::flush_soon() {
  Background::flushes(disk_).post(this, [this] {
    // After a failure, the write-ahead log still has the data.
    if (flush().ok()) compact_if_worthwhile();
  });
}

void Database::reclaim(const KeyRange& removed, const KeyRange& kept) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    removed_ = removed;
    kept_ = kept;
  }
  uint64_t unflushed = 0;
  rocksdb_property_int(db_.get(), "rocksdb.cur-size-all-mem-tables", &unflushed);
  if (++unflushed_removals_ < kMaxUnflushedRemovals && unflushed < kMinFlushedBytes) {
    return compact_if_worthwhile();
  }
  unflushed_removals_ = 0;
  flush_soon();
}

void Database::compact_if_worthwhile() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (removed_.end.empty()) return;
  const uint64_t worthwhile = std::max(kMinReclaimedBytes, table_bytes(kept_) / kMaxRewriteFactor);
  if (table_bytes(removed_) < worthwhile) return;
  Background::compactions(disk_).post(this, [this, keys = std::exchange(removed_, {})] {
    rocksdb_compact_range(db_.get(), keys.start.data(), keys.start.size(), keys.end.data(),
                          keys.end.size());
  });
}

}  // namespace quorumshift
