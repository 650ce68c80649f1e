#include "snapshots.h"

#include <vector>

#include "errors.h"
#include "snapshot_messages.h"
#include "snapshot_source.h"
#include "snapshot_target.h"
#include "snapshot_tree.h"

namespace quorumshift {
namespace {

// An older storage host would list the unlisted files, and create the absent ones.
Status require_only_listed(const std::vector<TreeFile>& tree) {
  for (const TreeFile& one : tree) {
    if (one.listing == TreeFile::Listing::kListed) continue;
    return failed("client.host-version",
                  "The storage host is too old to store \"" + one.file.path +
                      "\" of the snapshot, which is unlisted or not on disk",
                  "Upgrade the storage host.");
  }
  return Status();
}

}  // namespace

void Snapshots::learn(const protocol::ReplicaState& found) {
  std::lock_guard<std::mutex> lock(mutex_);
  has_any_ = found.has_snapshot();
  latest_ = metadata_of(found.snapshot());
}

bool Snapshots::latest(SnapshotMetadata* metadata) const {
  std::lock_guard<std::mutex> lock(mutex_);
  if (has_any_) *metadata = latest_;
  return has_any_;
}

int64_t Snapshots::term(int64_t index) const {
  std::lock_guard<std::mutex> lock(mutex_);
  return has_any_ && latest_.last_included_index == index ? latest_.last_included_term : 0;
}

Status Snapshots::write(const Snapshot& snapshot, const std::string& directory) {
  std::lock_guard<std::mutex> one(writing_);
  const WaitLimit limit = session_->limit();
  std::vector<TreeFile> tree;
  if (whole_tree_) {
    const Status surveyed = survey_tree(directory, snapshot.files, &tree);
    if (!surveyed.ok()) return surveyed;
  } else {
    for (const SnapshotFile& file : snapshot.files) {
      tree.push_back(TreeFile{file, TreeFile::Listing::kListed});
    }
  }
  protocol::SnapshotBegin begin;
  *begin.mutable_replica() = session_->replica();
  *begin.mutable_metadata() = message_of(snapshot.metadata);
  begin.set_whole_tree(whole_tree_);
  const auto send = [&](uint64_t epoch) {
    const Status known = session_->has_whole_trees() ? Status() : require_only_listed(tree);
    if (!known.ok()) return refused(known);
    begin.set_epoch(epoch);
    SnapshotSource source(begin, tree, directory);
    GrpcCall call;
    call.path = "WriteSnapshot";
    call.next = [&](std::string* message) { return source.next(message); };
    call.on_message = [](const char*, size_t) { return true; };
    const Answer answer = session_->client().run(std::move(call), limit);
    return source.status().ok() ? answer : refused(source.status());
  };
  const Answer answer = session_->in_session(send, limit);
  if (!answer.ok()) return answer.status;
  std::lock_guard<std::mutex> lock(mutex_);
  has_any_ = true;
  latest_ = snapshot.metadata;
  return Status();
}

Status Snapshots::read(const std::string& directory, Snapshot* snapshot) const {
  const WaitLimit limit = session_->limit();
  SnapshotTarget target(directory, whole_tree_);
  const auto receive = [&] {
    const Status cleared = target.clear();
    if (!cleared.ok()) return refused(cleared);
    protocol::ReadSnapshotRequest request;
    *request.mutable_replica() = session_->replica();
    request.set_whole_tree(whole_tree_);
    const Answer answer = session_->client().streamed(
        "ReadSnapshot", request,
        [&](const char* bytes, size_t size) { return target.take(bytes, size); }, limit);
    return target.status().ok() ? answer : refused(target.status());
  };
  const Answer answer = session_->ask(receive, limit);
  if (!answer.ok()) return answer.status;
  const Status finished = target.finish();
  if (finished.ok()) *snapshot = target.snapshot();
  return finished;
}

}  // namespace quorumshift
