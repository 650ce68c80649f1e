#ifndef QUORUMSHIFT_BRAFT_STORE_META_H_
#define QUORUMSHIFT_BRAFT_STORE_META_H_

#include <braft/storage.h>

#include <memory>

#include "quorumshift/rocksdb_store.h"
#include "quorumshift/store.h"

namespace quorumshift {

/// braft's term and vote in a Store or a RocksDbStore. braft only logs a failure in a step-down, so
/// saving waits for the host instead of failing (Store::save_vote).
template <typename AnyStore>
class StoreMeta : public braft::RaftMetaStorage {
 public:
  explicit StoreMeta(std::shared_ptr<AnyStore> store) : store_(std::move(store)) {}

  butil::Status init() override { return butil::Status::OK(); }
  butil::Status set_term_and_votedfor(const int64_t term, const braft::PeerId& peer,
                                      const braft::VersionedGroupId& group) override;
  butil::Status get_term_and_votedfor(int64_t* term, braft::PeerId* peer,
                                      const braft::VersionedGroupId& group) override;

  /// Never called: MetaStorage is what braft knows.
  braft::RaftMetaStorage* new_instance(const std::string&) const override { return nullptr; }

 private:
  const std::shared_ptr<AnyStore> store_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_STORE_META_H_
