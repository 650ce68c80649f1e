#include "quorumshift/braft.h"

#include <braft/raft.h>

#include "log_storage.h"
#include "meta_storage.h"
#include "replica_uri.h"
#include "snapshot_storage.h"

namespace quorumshift {

void register_braft_storage() {
  // Never deleted, as braft's own.
  static const bool is_registered =
      braft::log_storage_extension()->Register("quorumshift", new LogStorage) == 0 &&
      braft::meta_storage_extension()->Register("quorumshift", new MetaStorage) == 0 &&
      braft::snapshot_storage_extension()->Register("quorumshift", new SnapshotStorage) == 0;
  CHECK(is_registered) << "another library has registered quorumshift://";
}

void wrap_braft_storage(const std::string& uri, braft::NodeOptions* options) {
  register_braft_storage();
  std::string wrapped = uri + (uri.find('?') == std::string::npos ? "?" : "&") +
                        "log=" + escape_uri(options->log_uri) +
                        "&meta=" + escape_uri(options->raft_meta_uri);
  if (!options->snapshot_uri.empty()) {
    wrapped += "&snapshot=" + escape_uri(options->snapshot_uri);
    options->snapshot_uri = wrapped;
  }
  options->log_uri = options->raft_meta_uri = wrapped;
}

}  // namespace quorumshift
