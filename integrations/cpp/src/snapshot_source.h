// Files of a directory as the messages that give a snapshot to the host.
#ifndef QUORUMSHIFT_SRC_SNAPSHOT_SOURCE_H_
#define QUORUMSHIFT_SRC_SNAPSHOT_SOURCE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "file_descriptor.h"
#include "grpc_call.h"
#include "host_client.h"
#include "quorumshift/status.h"
#include "snapshot_tree.h"

namespace quorumshift {

// Never more than one piece of a file is in memory.
class SnapshotSource {
 public:
  // It refers to its arguments.
  SnapshotSource(const protocol::SnapshotBegin& begin, const std::vector<TreeFile>& tree,
                 const std::string& directory)
      : begin_(begin), tree_(tree), directory_(directory) {}

  // For GrpcCall::next. It stops when a file cannot be read: status() says why.
  GrpcCall::Next next(std::string* message);
  const Status& status() const { return status_; }

 private:
  void begin_file(protocol::WriteSnapshotRequest* part);
  bool read_piece(protocol::WriteSnapshotRequest* part);

  const protocol::SnapshotBegin& begin_;
  const std::vector<TreeFile>& tree_;
  const std::string& directory_;
  bool has_begun_ = false, has_ended_ = false;
  size_t next_file_ = 0;
  std::string path_;
  FileDescriptor file_;
  Status status_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_SNAPSHOT_SOURCE_H_
