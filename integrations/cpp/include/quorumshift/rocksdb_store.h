#ifndef QUORUMSHIFT_ROCKSDB_STORE_H_
#define QUORUMSHIFT_ROCKSDB_STORE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quorumshift/own_storage.h"
#include "quorumshift/store.h"

namespace quorumshift {

/// The log, term and vote of a `rocksdb` instance, opened in this process with the program's own
/// RocksDB. It needs the CMake option QUORUMSHIFT_ROCKSDB. It never converts a database:
/// the storage host does that before it gives the replica to a process that announces formats().
///
/// Functions behave like those of Store, and any thread may call them. Each change is one atomic,
/// synced write. After a failed write, all later changes fail until the store is opened again.
///
/// The program keeps its snapshots in snapshots(), in braft's layout. It must sync a snapshot
/// before it truncates the log.
class RocksDbStore {
 public:
  struct Options {
    /// The path of the instance's URI.
    std::string directory;
    /// The prefix of every key that the store writes. No prefix in a database may begin with
    /// another one. The storage host reads only the empty prefix.
    std::string key_prefix;
    /// Whether the caller has locked the directory, as OwnStorage does. Otherwise the store does.
    bool is_locked = false;
    /// The log's terms, if the caller knows them, which saves the search for them.
    const LeftStorage* known = nullptr;
  };

  /// Lists the database formats that this build can open, for OwnStorage::Means. The list is empty
  /// if the library was built without RocksDB.
  static std::vector<std::string> formats();
  /// Opens an existing instance. Fails with data.corrupt if acknowledged data is damaged, with
  /// format.newer, with io.failed on a full disk, or with client.needs-host if the storage host has
  /// not converted the database.
  static Status open(const Options& options, std::shared_ptr<RocksDbStore>* store);
  /// Creates an empty instance, and fails if one exists. A crash may leave a part of it, so a node
  /// uses OwnStorage::Means::create, which also records that the replica has state.
  static Status create(const std::string& directory);
  /// Limits the write buffers of all stores of the process together. The default is 32 MiB. Beyond
  /// it, buffers are flushed in the background. At twice as much, the busiest writers wait.
  static void set_write_buffer_budget(uint64_t bytes);

  virtual ~RocksDbStore() = default;
  /// Closes the database once the calls in progress have ended. Later calls fail with kClosed.
  virtual void close() = 0;
  /// Returns the error after which the store accepts no more changes, or ok.
  virtual Status failure() const = 0;
  /// Empties the write-ahead log while writes continue, so that the next opening is quick.
  virtual Status flush() = 0;
  /// Returns the directory in which the program keeps its snapshots.
  virtual std::string snapshots() const = 0;

  virtual int64_t first_index() const = 0;
  virtual int64_t last_index() const = 0;
  /// Returns the term of an entry, or 0 if the log does not hold it.
  virtual int64_t term(int64_t index) const = 0;
  virtual Status entry(int64_t index, Entry* entry) = 0;
  /// Visits all entries of type kConfiguration. It reads the whole log to find them.
  virtual Status read_configurations(const EntryVisitor& visit) = 0;

  /// Appends the batch durably. It must begin at last_index() + 1.
  virtual Status append(EntryBatch batch) = 0;
  virtual Status truncate_prefix(int64_t first_kept) = 0;
  virtual Status truncate_suffix(int64_t last_kept) = 0;
  virtual Status reset(int64_t next_index) = 0;

  /// Returns the term and vote. Auxiliary values are preserved, but not returned.
  virtual Store::Metadata metadata() const = 0;
  virtual Status save_vote(int64_t term, const std::string& voted_for) = 0;

 protected:
  /// Moves the canonical entries out of a batch that is not empty.
  static std::string take_entries(EntryBatch* batch);
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_ROCKSDB_STORE_H_
