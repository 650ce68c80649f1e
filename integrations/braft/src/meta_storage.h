#ifndef QUORUMSHIFT_BRAFT_META_STORAGE_H_
#define QUORUMSHIFT_BRAFT_META_STORAGE_H_

#include <braft/storage.h>

#include <memory>

#include "replica.h"

namespace quorumshift {

/// The term and vote that braft is given: each call goes to whoever has the replica then.
///
/// With `local-merged`, the group's key in the shared LevelDB is written too, so that plain braft
/// finds the latest vote there. At a start the newer of the two wins, as in braft's `local-mixed`.
class MetaStorage : public braft::RaftMetaStorage {
 public:
  MetaStorage() = default;
  explicit MetaStorage(ReplicaUri uri) : uri_(std::move(uri)) {}

  butil::Status init() override;
  butil::Status set_term_and_votedfor(const int64_t term, const braft::PeerId& peer,
                                      const braft::VersionedGroupId& group) override;
  butil::Status get_term_and_votedfor(int64_t* term, braft::PeerId* peer,
                                      const braft::VersionedGroupId& group) override;

  braft::RaftMetaStorage* new_instance(const std::string& uri) const override;
  butil::Status gc_instance(const std::string& uri,
                            const braft::VersionedGroupId& group) const override;

 private:
  struct Vote {
    int64_t term = 0;
    braft::PeerId peer;
    bool is_after(const Vote& other) const {
      return term != other.term ? term > other.term : !peer.is_empty() && other.peer.is_empty();
    }
  };

  /// Makes the replica's vote and that of the shared LevelDB equal.
  butil::Status reconcile(Vote* own, const braft::VersionedGroupId& group);
  /// Whether the log shows that the node must have saved a term.
  bool has_seen_leader() const;

  ReplicaUri uri_;
  /// Null without `local-merged`.
  std::unique_ptr<braft::RaftMetaStorage> merged_;
  std::shared_ptr<Replica> replica_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_META_STORAGE_H_
