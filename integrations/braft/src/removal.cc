#include "removal.h"

#include <butil/file_util.h>

#include <map>
#include <mutex>

#include "failure.h"
#include "replica_uri.h"
#include "waiting.h"

namespace quorumshift {
namespace {

struct Timeout {
  // The last part that has reported it.
  StoragePart part;
  Status status;
};

Status remove_or_repeat_timeout(const std::string& uri, const ReplicaUri& parsed,
                                StoragePart part) {
  static std::mutex mutex;
  static auto* const timeouts = new std::map<std::string, Timeout>;
  std::unique_lock<std::mutex> lock(mutex);
  const auto last = timeouts->find(uri);
  Status status =
      last != timeouts->end() && last->second.part < part ? last->second.status : Status();
  timeouts->erase(uri);
  lock.unlock();
  if (status.ok()) status = OwnStorage::remove(parsed.options, parsed.means, "braft::gc_raft_data");
  lock.lock();
  if (status.is(kTimeout) && part != StoragePart::kSnapshot) (*timeouts)[uri] = {part, status};
  return status;
}

}  // namespace

butil::Status remove_replica(const std::string& uri, StoragePart part) {
  ReplicaUri parsed;
  std::string problem;
  if (!parse_replica_uri(uri, &parsed, &problem)) {
    return butil::Status(EINVAL, "%s", problem.c_str());
  }
  const Status removed =
      result_of(wait_yielding, [&] { return remove_or_repeat_timeout(uri, parsed, part); });
  if (!removed.ok()) return to_braft(removed, "delete the replica");
  if (!parsed.snapshots.empty() &&
      !butil::DeleteFile(butil::FilePath(parsed.snapshots), /*recursive=*/true)) {
    return butil::Status(EIO, "cannot delete %s", parsed.snapshots.c_str());
  }
  return butil::Status::OK();
}

}  // namespace quorumshift
