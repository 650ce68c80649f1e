#ifndef QUORUMSHIFT_STORE_H_
#define QUORUMSHIFT_STORE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quorumshift/entry.h"
#include "quorumshift/entry_batch.h"
#include "quorumshift/options.h"
#include "quorumshift/snapshot.h"
#include "quorumshift/status.h"

namespace quorumshift {

struct LeftStorage;

/// The durable state of one Raft replica, kept in a Quorumshift storage host: its log, its term and
/// vote, and its latest snapshot.
///
/// **Durability.** A change that returned ok is durable. One that failed was refused and has
/// changed nothing, unless its comment says otherwise.
///
/// **Waiting.** While the host restarts or hangs, calls wait. The session is then resumed, and what
/// was not acknowledged is sent again; the host applies it once. Only Options::append_timeout and
/// close() end a wait.
///
/// **Threads.** Any thread may call any function at any time. Calls block their thread as an fsync
/// does, and use no thread of their own. Changes of the log are made one after another; so are
/// those of metadata, and snapshots. None of the three waits for another. "From memory" marks
/// functions that never wait for the host or for another call, so that they may be called under a
/// lock.
///
/// **One owner.** Opening a replica fences every earlier session of it, in this process or another.
/// A fenced store fails with kFenced for ever.
class Store {
 public:
  /// Begins a session, and fences every earlier one. Waits while the host does not answer.
  static Status open(const Options& options, std::shared_ptr<Store>* store);
  /// Returns the process's open store for this socket, cluster and member, or opens one. Use it in
  /// libraries that open log, metadata and snapshots separately. The store closes when its last
  /// holder releases it. A store that has failed permanently, or was closed, is not shared again.
  static Status share(const Options& options, std::shared_ptr<Store>* store);

  /// Deletes the replica with all its data from its storage host, which notes the reason in its
  /// audit log. It also returns ok if the storage host has no such replica. It fails with
  /// replica.in-use while the replica has a session, so close its stores first. It waits like
  /// open().
  static Status remove(const Options& options, const std::string& reason);

  /// Closes the store.
  ~Store();

  /// Ends the session: calls that wait, and all later ones, fail with kClosed. Whether a change
  /// that was under way is durable is then unknown.
  void close();
  /// Returns the error that has ended the store, or ok while it works. After kFenced, kClosed or
  /// data.corrupt (the storage host has lost acknowledged data), the node should exit. From memory.
  Status failure() const;

  // ---- log ----

  /// Return the inclusive range of the acknowledged entries. If the log is empty, last_index() is
  /// first_index() - 1. From memory.
  int64_t first_index() const;
  int64_t last_index() const;
  /// Returns the term of an entry of the log, or of the last entry in the latest snapshot. For any
  /// other index it returns 0. From memory.
  int64_t term(int64_t index) const;

  /// Reads one entry, and prefetches the following ones. Fails with kOutOfRange if the log does not
  /// hold it.
  Status entry(int64_t index, Entry* entry);
  /// Reads one entry from the cache, and returns false if it is not there. From memory.
  bool cached_entry(int64_t index, Entry* entry) const;
  /// Visits the entries first..last inclusive, with at most a few MiB in memory. It also returns ok
  /// if the visitor stops it. While the storage host is down, it waits and then continues.
  Status read(int64_t first, int64_t last, const EntryVisitor& visit);
  /// Visits all entries of type kConfiguration. A storage host of an earlier release sends the
  /// whole log for this.
  Status read_configurations(const EntryVisitor& visit);

  /// Appends entries that follow the end of the log, or the latest snapshot when the log ends below
  /// it. On success, all entries are durable. After a failure, those up to last_index() are
  /// durable, and after kTimeout or io.failed later ones may be too.
  Status append(EntryBatch batch);
  /// Replaces the entry at the batch's first index, and all after it, in one step, so that nothing
  /// is lost between a truncation and the append. The batch's first index must be within
  /// first_index()..last_index() + 1.
  Status replace_suffix(EntryBatch batch);

  /// Drops the entries before `first_kept`. An index beyond the end empties the log, which then
  /// begins there.
  Status truncate_prefix(int64_t first_kept);
  /// Drops the entries after `last_kept`.
  Status truncate_suffix(int64_t last_kept);
  /// Empties the log. The next entry has this index.
  Status reset(int64_t next_index);

  // ---- term, vote and other metadata ----

  struct Metadata {
    int64_t term = 0;
    /// The candidate that got the vote in this term, or empty if none did.
    std::string voted_for;
    std::map<std::string, std::string> auxiliary;
  };
  /// Returns the acknowledged term, vote and auxiliary values. From memory.
  Metadata metadata() const;
  /// Saves the term and vote atomically. `voted_for` is empty for no vote. A change that lowers the
  /// term, or alters the vote within its term, is refused. If the storage host is down or its disk
  /// fails, the call waits instead of failing.
  Status save_vote(int64_t term, const std::string& voted_for);
  /// Atomically sets and removes auxiliary values, which the storage host does not interpret. It
  /// waits like save_vote().
  Status save_auxiliary(const std::map<std::string, std::string>& set,
                        const std::vector<std::string>& remove = {});

  // ---- snapshots ----

  /// Gets the metadata of the latest snapshot, and returns false if there is none. From memory.
  bool latest_snapshot(SnapshotMetadata* metadata) const;
  /// Sends the storage host a snapshot whose files are stored under `directory`, in pieces. On
  /// success, the snapshot is durable and has replaced the previous one. Otherwise no part of it is
  /// stored. A snapshot with a lower last index than the current one is refused (snapshot.older).
  /// If the storage host goes down, the transfer starts again from the beginning. The call does not
  /// change the log, so truncate it afterwards.
  Status write_snapshot(const Snapshot& snapshot, const std::string& directory);
  /// Writes the files of the latest snapshot under `directory`, which must exist and be empty, and
  /// makes them durable. If the storage host goes down, the transfer starts again. A failed call
  /// may leave some files behind. It fails with kNoSnapshot if there is no snapshot.
  Status read_snapshot(const std::string& directory, Snapshot* snapshot);

 private:
  friend class OwnStorage;
  class Impl;
  explicit Store(std::unique_ptr<Impl> impl);
  // Of a storage that this process has closed. The host takes it, or has taken it.
  static std::shared_ptr<Store> of(const Options& options, const LeftStorage& left);
  Status open_left(bool takes);
  uint64_t epoch() const;
  Status send(EntryBatch* batch, bool replaces);
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  std::unique_ptr<Impl> impl_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_STORE_H_
