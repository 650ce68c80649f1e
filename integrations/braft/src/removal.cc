#include "removal.h"

#include <butil/file_util.h>

#include "failure.h"
#include "replica_uri.h"
#include "waiting.h"

namespace quorumshift {

butil::Status remove_replica(const std::string& uri) {
  ReplicaUri parsed;
  std::string problem;
  if (!parse_replica_uri(uri, &parsed, &problem)) {
    return butil::Status(EINVAL, "%s", problem.c_str());
  }
  const Status removed = result_of(wait_yielding, [&] {
    return OwnStorage::remove(parsed.options, parsed.means, "braft::gc_raft_data");
  });
  if (!removed.ok()) return to_braft(removed, "delete the replica");
  if (!parsed.snapshots.empty() &&
      !butil::DeleteFile(butil::FilePath(parsed.snapshots), /*recursive=*/true)) {
    return butil::Status(EIO, "cannot delete %s", parsed.snapshots.c_str());
  }
  return butil::Status::OK();
}

}  // namespace quorumshift
