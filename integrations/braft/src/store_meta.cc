#include "store_meta.h"

#include "failure.h"
#include "waiting.h"

namespace quorumshift {
namespace {

/// Of a node that has never saved one, as braft's own files have it.
const int64_t kFirstTerm = 1;

}  // namespace

template <typename AnyStore>
butil::Status StoreMeta<AnyStore>::set_term_and_votedfor(const int64_t term,
                                                         const braft::PeerId& peer,
                                                         const braft::VersionedGroupId&) {
  const std::string vote = peer.is_empty() ? "" : peer.to_string();
  const Status saved = result_of(wait_under_lock, [&] { return store_->save_vote(term, vote); });
  return to_braft(saved, "save term and vote");
}

template <typename AnyStore>
butil::Status StoreMeta<AnyStore>::get_term_and_votedfor(int64_t* term, braft::PeerId* peer,
                                                         const braft::VersionedGroupId&) {
  const Store::Metadata metadata = store_->metadata();
  *term = std::max(metadata.term, kFirstTerm);
  peer->reset();
  if (metadata.voted_for.empty() || peer->parse(metadata.voted_for) == 0) {
    return butil::Status::OK();
  }
  return butil::Status(EINVAL, "the vote \"%s\" names no peer", metadata.voted_for.c_str());
}

template class StoreMeta<Store>;
template class StoreMeta<RocksDbStore>;

}  // namespace quorumshift
