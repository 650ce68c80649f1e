// The locks that whoever has a replica holds (docs/internals/storage-host-protocol.md).
#ifndef QUORUMSHIFT_SRC_REPLICA_LOCKS_H_
#define QUORUMSHIFT_SRC_REPLICA_LOCKS_H_

#include <string>

#include "file_descriptor.h"
#include "quorumshift/status.h"

namespace quorumshift {

class ReplicaLocks {
 public:
  // Takes both, in the order that everybody keeps, or none. Does not wait.
  // @param file made where there is none
  // @param storage the first directory of the storage; made where there is none
  Status take(const std::string& file, const std::string& storage);
  void release();
  bool are_held() const { return storage_.is_open(); }

 private:
  FileDescriptor file_, storage_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_REPLICA_LOCKS_H_
