#include "failure.h"

#include <butil/logging.h>

#include <cerrno>

namespace quorumshift {

int errno_of(const Status& status, const char* action) {
  if (status.ok()) return 0;
  LOG(ERROR) << "Cannot " << action << ": " << status.text();
  return EIO;
}

butil::Status to_braft(const Status& status, const char* action) {
  const int failed = errno_of(status, action);
  if (!failed) return butil::Status::OK();
  return butil::Status(failed, "%s", status.text().c_str());
}

}  // namespace quorumshift
