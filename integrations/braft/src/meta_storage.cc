#include "meta_storage.h"

#include <butil/logging.h>

#include "existing_data.h"
#include "failure.h"
#include "removal.h"

namespace quorumshift {

butil::Status MetaStorage::init() {
  const butil::Status shared = to_braft(Replica::share(uri_, &replica_), "open the replica");
  if (!shared.ok()) return shared;
  if (!uri_.merged.empty()) {
    merged_.reset(braft::RaftMetaStorage::create("local-merged://" + uri_.merged));
    const butil::Status opened = merged_->init();
    if (!opened.ok()) return opened;
  }
  return replica_->open_meta();
}

butil::Status MetaStorage::set_term_and_votedfor(const int64_t term, const braft::PeerId& peer,
                                                 const braft::VersionedGroupId& group) {
  const butil::Status saved = Replica::Call(replica_.get(), wait_under_lock)
                                  .meta()
                                  ->set_term_and_votedfor(term, peer, group);
  if (!saved.ok() || merged_ == nullptr) return saved;
  return result_of(wait_under_lock,
                   [&] { return merged_->set_term_and_votedfor(term, peer, group); });
}

butil::Status MetaStorage::get_term_and_votedfor(int64_t* term, braft::PeerId* peer,
                                                 const braft::VersionedGroupId& group) {
  Vote vote;
  butil::Status status =
      Replica::Call(replica_.get()).meta()->get_term_and_votedfor(&vote.term, &vote.peer, group);
  if (status.ok() && merged_ != nullptr) status = reconcile(&vote, group);
  if (!status.ok()) return status;
  // braft reports term 1 for metadata that does not exist.
  if (vote.term <= 1 && vote.peer.is_empty() && has_seen_leader()) {
    const std::string place = merged_ == nullptr ? "its metadata directory" : uri_.merged;
    return to_braft(vote_is_missing(place), "open the replica");
  }
  *term = vote.term;
  *peer = vote.peer;
  return status;
}

butil::Status MetaStorage::reconcile(Vote* own, const braft::VersionedGroupId& group) {
  Vote shared;
  const butil::Status read = merged_->get_term_and_votedfor(&shared.term, &shared.peer, group);
  if (!read.ok()) return read;
  if (shared.is_after(*own)) {
    *own = shared;
  } else if (!own->is_after(shared)) {
    if (own->peer == shared.peer) return butil::Status::OK();
    return butil::Status(EINVAL, "The replica and %s have different votes for the same term",
                         uri_.merged.c_str());
  }
  return set_term_and_votedfor(own->term, own->peer, group);
}

bool MetaStorage::has_seen_leader() const {
  const int64_t first = replica_->first_log_index(), last = replica_->last_log_index();
  // Only braft::bootstrap writes entries of term 1.
  return last < first ? first > 1 : replica_->term(last) > 1;
}

braft::RaftMetaStorage* MetaStorage::new_instance(const std::string& uri) const {
  ReplicaUri parsed;
  std::string problem;
  if (parse_replica_uri(uri, &parsed, &problem)) return new MetaStorage(parsed);
  LOG(ERROR) << problem;
  return nullptr;
}

butil::Status MetaStorage::gc_instance(const std::string& uri,
                                       const braft::VersionedGroupId& group) const {
  const butil::Status removed = remove_replica(uri, StoragePart::kMeta);
  ReplicaUri parsed;
  std::string problem;
  if (!removed.ok() || !parse_replica_uri(uri, &parsed, &problem) || parsed.merged.empty()) {
    return removed;
  }
  return braft::RaftMetaStorage::destroy("local-merged://" + parsed.merged, group);
}

}  // namespace quorumshift
