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

  /// Deletes the replica with all its data from its host, which notes the reason in its audit log.
  /// Ok also when the host has no such replica. Refused while it has a session (replica.in-use):
  /// close its stores first. Waits like open().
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
  /// The term of an entry of the log, or of the last one in the latest snapshot; 0 for any other
  /// index. From memory.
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
  /// it. Ok: all are durable. Otherwise a prefix of them is: up to last_index(). After kTimeout and
  /// io.failed more may be.
  Status append(EntryBatch batch);
  /// Replaces the entry at the batch's first index, and all after it, in one step: nothing is lost
  /// between a truncation and the append. It must be within first_index()..last_index() + 1.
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
  /// Saves term and vote as one. A term never falls, and a vote never changes within its term:
  /// such a change is refused. `voted_for` is empty for no vote. It never fails because of the
  /// host's absence or its disk: it waits.
  Status save_vote(int64_t term, const std::string& voted_for);
  /// Sets and removes auxiliary values, opaque to the host, as one. Waits like save_vote.
  Status save_auxiliary(const std::map<std::string, std::string>& set,
                        const std::vector<std::string>& remove = {});

  // ---- snapshots ----

  /// Gets the metadata of the latest snapshot, and returns false if there is none. From memory.
  bool latest_snapshot(SnapshotMetadata* metadata) const;
  /// Gives the host a snapshot whose files lie below the directory. They are sent in pieces. Ok: it
  /// is durable and has replaced the one before; otherwise nothing of it is there. One with a lower
  /// last index than the present one is refused (snapshot.older). When the host goes away it is
  /// sent again from its beginning. The log is as before: truncate it afterwards.
  Status write_snapshot(const Snapshot& snapshot, const std::string& directory);
  /// Writes the files of the latest snapshot below the directory, which must exist and be empty,
  /// and makes them durable. When the host goes away it begins again. After a failure, files of it
  /// are left. kNoSnapshot when there is none.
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
