#include "replica_locks.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "errors.h"
#include "files.h"
#include "path_lock.h"

namespace quorumshift {

Status ReplicaLocks::take(const std::string& file, const std::string& storage) {
  Status status = make_directories(storage);
  if (!status.ok()) return status;
  if (access(storage.c_str(), W_OK) != 0) return io_failed("write to", storage, errno);
  status = lock_path(file, O_RDONLY | O_CREAT, &file_);
  if (status.ok()) status = lock_path(storage, O_RDONLY | O_DIRECTORY, &storage_);
  if (!status.ok()) release();
  return status;
}

void ReplicaLocks::release() {
  storage_ = FileDescriptor();
  file_ = FileDescriptor();
}

}  // namespace quorumshift
