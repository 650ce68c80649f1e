#ifndef QUORUMSHIFT_BRAFT_REPLICA_H_
#define QUORUMSHIFT_BRAFT_REPLICA_H_

#include <braft/storage.h>

#include <atomic>
#include <memory>
#include <string>

#include "change_gate.h"
#include "quorumshift/own_storage.h"
#include "quorumshift/rocksdb_store.h"
#include "quorumshift/store.h"
#include "replica_uri.h"

namespace quorumshift {

/// The storage of one node, which its log, metadata and snapshots share: braft's own files or a
/// RocksDB while this process owns the replica, and the storage host otherwise. A thread hands the
/// storage over for a migration and takes it back afterwards, between two calls of braft
/// (replica_handover.cc).
class Replica {
 public:
  /// The one that the process has open already, or a new one. It is closed when the last of its
  /// storages is deleted, or when the process exits: braft deletes a node some time after its
  /// join(), and the host would go on believing that the replica is in use.
  static Status share(const ReplicaUri& uri, std::shared_ptr<Replica>* replica);
  ~Replica();

  /// A call of braft. The storage changes hands before it or after it.
  class Call {
   public:
    explicit Call(Replica* replica, Wait wait = wait_yielding) : replica_(replica) {
      replica_->gate_.begin_call(wait);
    }
    ~Call() { replica_->gate_.end_call(); }
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    braft::LogStorage* log() const { return replica_->log_.get(); }
    braft::RaftMetaStorage* meta() const { return replica_->meta_.get(); }
    /// Null while this process has the replica.
    Store* store() const { return replica_->store_.get(); }
    /// Whether this process has the replica open in RocksDB.
    bool has_database() const { return replica_->database_ != nullptr; }

   private:
    Replica* const replica_;
  };

  /// Opens the log, or the metadata, for a node that starts.
  int open_log(braft::ConfigurationManager* configurations);
  butil::Status open_meta();

  /// Answers about the log without a long wait, also while the storage changes hands.
  int64_t first_log_index();
  int64_t last_log_index();
  int64_t term(int64_t index);

  /// The node's snapshots are part of the replica.
  void use_snapshots() { has_snapshots_ = true; }
  /// Where the log may begin when braft wants it to begin at this index. The storage host keeps
  /// the entries after its own snapshot, which may be older than braft's. Within a call.
  int64_t first_needed(int64_t wanted) const;

  ChangeGate* gate() { return &gate_; }
  /// Where the latest snapshot's files are: in the storage itself, or in the cache. Within a call.
  std::string snapshots() const;

 private:
  explicit Replica(const ReplicaUri& uri) : uri_(uri) {}
  static Status share_blocking(const ReplicaUri& uri, std::shared_ptr<Replica>* replica);
  Status open();
  void close();
  bool has_failed();
  void use_host(std::shared_ptr<Store> store);
  /// While the storage changes hands, what it holds answers.
  template <typename OfLeft, typename OfLog>
  int64_t answer(OfLeft of_left, OfLog of_log);
  /// Opens the storage if it is a database. braft's own files are opened with the node.
  Status open_database(const LeftStorage* known);
  std::string own_snapshots() const;
  std::string name() const { return uri_.options.cluster + "/" + uri_.options.member; }

  // On the thread of OwnStorage::follow.
  void give_to_host();
  void take_from_host();
  LeftStorage describe();
  /// Opens the storage of a node that runs, and checks that it holds what the node knows.
  Status reopen_own(const LeftStorage& left);
  void close_own();

  const ReplicaUri uri_;
  ChangeGate gate_;
  std::unique_ptr<OwnStorage> own_;
  std::unique_ptr<braft::LogStorage> log_;
  std::unique_ptr<braft::RaftMetaStorage> meta_;
  /// Null while this process has the replica.
  std::shared_ptr<Store> store_;
  std::shared_ptr<RocksDbStore> database_;
  /// No handover may begin, because the node has not opened its log yet.
  bool is_opening_ = false;
  std::atomic<bool> has_snapshots_{false};
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_REPLICA_H_
