#ifndef QUORUMSHIFT_OWN_STORAGE_H_
#define QUORUMSHIFT_OWN_STORAGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quorumshift/options.h"
#include "quorumshift/status.h"
#include "quorumshift/store.h"

namespace quorumshift {

/// Describes a storage at the time its process closed it. The storage host must find the same
/// state.
struct LeftStorage {
  /// The log's inclusive range, as in Store::first_index and Store::last_index.
  int64_t first_index = 1;
  int64_t last_index = 0;
  /// Maps the index at which each term of the log begins to that term.
  std::map<int64_t, int64_t> terms;
  /// The term that was saved with the vote, or 0 if none was.
  int64_t saved_term = 0;

  /// Returns the term of an entry, or 0 if the log does not hold it.
  int64_t term_at(int64_t index) const;
  /// Describes the log first..last, by a binary search for the beginning of each term.
  static LeftStorage of(int64_t first, int64_t last,
                        const std::function<int64_t(int64_t)>& term_of);
};

/// Returns the path of a storage URI, such as "/data/n1/log" for "local:///data/n1/log".
std::string path_of(const std::string& uri);

/// The storage of one replica, which this process opens itself outside a migration. For a
/// migration, the process hands it over to the storage host and continues with a Store
/// (docs/internals/storage-host-protocol.md, "Handover").
///
///     std::unique_ptr<OwnStorage> own;
///     Status status = OwnStorage::begin(options, {"/data/n1.host", {"local"}}, &own);
///     if (status.ok() && own == nullptr) status = Store::open(options, &store);
///
/// While this object exists, begin() for the same replica waits in any other process, whoever owns
/// the storage. To give the store in the example the same protection, set Options::exclusive.
///
/// Any thread may call `close`. The other functions belong to one thread at a time.
class OwnStorage {
 public:
  struct Means {
    /// Where this process keeps a symbolic link to the replica's directory in the host's state, so
    /// that it can start without the host: an absolute path, outside of the storage. The links
    /// `<link>.registered*` remember the registration.
    std::string link;
    /// The schemes of the URIs that the process can open.
    std::vector<std::string> schemes;
    /// The database formats that the process can open, as RocksDbStore::formats() lists them.
    std::vector<std::string> formats = {};
    /// Whether the process can take its storage back from the storage host while it runs. If so, a
    /// successful begin() always returns an object, and the process calls use_host() unless that
    /// object is_locked().
    bool takes_back = false;
    /// How long a start retries storage that the process owns and cannot open, and how long
    /// remove() waits. 0 sets no limit.
    std::chrono::milliseconds retry_for{0};
    /// The storage of a new replica, which the process then creates without the storage host:
    /// "local", "rocksdb" (at the log's path with ".rocksdb" appended), or a URI of one of the two.
    /// If it is empty, the first start waits for the storage host and uses the registered URIs.
    std::string create = {};
    /// The storage host's state directory. The default is the target of the link `<socket>.state`,
    /// or else /var/lib/quorumshift.
    std::string state_dir = {};
  };

  /// Finds out who owns the replica, and waits for the storage host if only that can tell. If the
  /// process owns it, `own` is locked, and the process opens the storage at places(). Otherwise
  /// `own` is null, or unlocked with Means::takes_back.
  /// @param options names the replica, and must have a registration
  static Status begin(const Options& options, const Means& means, std::unique_ptr<OwnStorage>* own);

  /// Deletes the replica with all its data. The storage host may be down if the process owns the
  /// replica outside a migration. The call waits while the replica is open or the storage host
  /// hangs, and fails with kTimeout after Means::retry_for. Repeat a deletion that was interrupted.
  static Status remove(const Options& options, const Means& means, const std::string& reason);

  /// Releases the locks. The process must have closed the storage first.
  ~OwnStorage();

  /// Returns the current location of the storage. It is valid while is_locked().
  const Registration& places() const;

  /// Calls `open` until that succeeds, the storage host answers, or Means::retry_for is over, and
  /// returns its last result. After a failure, the process calls use_host() unless is_locked().
  Status open_own(const std::function<Status()>& open);

  /// Does the work of watch() and await_hand_back() in the background until close(), with one
  /// thread and one connection for all replicas of the process. `asked` and `offered` run on a
  /// temporary thread, one at a time, and must not call close(). It needs Means::takes_back. Call
  /// it once.
  void follow(std::function<void()> asked, std::function<void()> offered);

  /// Blocks, and calls `asked` whenever the storage host requests the replica. The process then
  /// finishes its work on the storage, closes it, and calls give(). The function returns once the
  /// storage host owns the replica, or after close().
  void watch(const std::function<void()>& asked);
  /// Delays a handover, and has the storage host show the reason to operators. Call it within
  /// `asked`, which is then called again later if the storage host still waits.
  void postpone(const std::string& reason);

  /// Hands the replica over to the storage host. The process must have closed the storage first. On
  /// success, the process uses `store` from then on. After a failure, if is_locked(), the process
  /// still owns the storage and opens it again. Otherwise the node cannot continue, and every call
  /// of `store` fails. The call waits for as long as the owner cannot be determined.
  Status give(const LeftStorage& left, std::shared_ptr<Store>* store);
  /// Returns whether this process owns the storage and holds its locks.
  bool is_locked() const;

  /// Releases the locks and begins a session, as Store::open does. Call it if the storage host owns
  /// the replica, or if the process cannot open the storage.
  /// @param left describes the storage that the process has closed, and is null at a start. If it
  ///   is given, `store` is set even after a failure, as by give()
  Status use_host(std::shared_ptr<Store>* store, const LeftStorage* left = nullptr);
  /// Blocks until the storage host offers the replica, and returns true. The process then finishes
  /// its calls of the store and calls take_back(), or else postpone(). It returns false after
  /// close().
  bool await_hand_back();
  /// Takes the replica back from the storage host. It takes the locks and calls `open`, which opens
  /// the storage at places() and compares it with `left`, or fails and leaves it closed. On
  /// success, `store` is null, and the process calls watch() next. Otherwise the process continues
  /// with `store`, which may be a new one, and awaits the next offer.
  Status take_back(const LeftStorage& left, const std::function<Status()>& open,
                   std::shared_ptr<Store>* store);

  /// Ends watch() and the waits of the other functions, and waits until the callbacks that were
  /// passed to follow() have returned.
  void close();

 private:
  class Impl;
  explicit OwnStorage(std::unique_ptr<Impl> impl);
  OwnStorage(const OwnStorage&) = delete;
  OwnStorage& operator=(const OwnStorage&) = delete;

  std::unique_ptr<Impl> impl_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_OWN_STORAGE_H_
