// One RocksDB, with options that keep its files readable for the storage host's RocksDB 6.17. It
// uses the C API, because the C++ headers of later versions need C++17 or C++20.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_DATABASE_H_
#define QUORUMSHIFT_SRC_ROCKSDB_DATABASE_H_

#include <rocksdb/c.h>
#include <sys/types.h>

#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "quorumshift/status.h"

namespace quorumshift {

template <typename Object>
using Owned = std::unique_ptr<Object, void (*)(Object*)>;

constexpr uint64_t kWriteBufferBytes = 8 << 20;

// The keys [start, end).
struct KeyRange {
  std::string start, end;
};

// One atomic change.
class DatabaseWrite {
 public:
  void put(const std::string& key, const std::string& value);
  void remove(const KeyRange& keys);

 private:
  friend class Database;
  Owned<rocksdb_writebatch_t> batch_{rocksdb_writebatch_create(), rocksdb_writebatch_destroy};
};

// The caller serializes writes, and keeps all calls apart from close().
class Database {
 public:
  // False ends the scan.
  using Visitor = std::function<bool(const std::string& key, const char* value, size_t size)>;
  enum class Order { kAscending, kDescending };

  explicit Database(std::string path) : path_(std::move(path)) {}
  ~Database() { close(); }
  // @param check reads the database before RocksDB has written anything there, and may refuse it
  Status open(const std::function<Status()>& check);
  // Creates and opens one.
  Status create();
  void close();
  bool is_open() const { return db_ != nullptr; }
  const std::string& path() const { return path_; }

  // The value is empty if the key is absent.
  Status get(const std::string& key, std::string* value) const;
  Status scan(const KeyRange& keys, Order order, const Visitor& visit) const;
  // Durable if ok.
  Status write(const DatabaseWrite& write);
  Status flush();
  // In the background. Any thread may call it.
  void flush_soon();
  // Frees the space of removed keys in the background, if that is worth rewriting the kept ones.
  void reclaim(const KeyRange& removed, const KeyRange& kept);

 private:
  Status status_of(const char* action, char* error) const;
  uint64_t table_bytes(const KeyRange& keys) const;
  enum class Access { kRead, kWrite, kCreate };
  Status open_for(Access access);
  void compact_if_worthwhile();

  const std::string path_;
  dev_t disk_ = 0;
  Owned<rocksdb_t> db_{nullptr, rocksdb_close};
  Owned<rocksdb_writeoptions_t> synced_{rocksdb_writeoptions_create(),
                                        rocksdb_writeoptions_destroy};
  // RocksDB's super version when the directory was last synced.
  uint64_t named_version_ = 0;
  int unflushed_removals_ = 0;
  // Guards the ranges of the last reclaim().
  std::mutex mutex_;
  KeyRange removed_, kept_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_DATABASE_H_
