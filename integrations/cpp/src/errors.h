// The client's own errors, in the form of the host's.
#ifndef QUORUMSHIFT_SRC_ERRORS_H_
#define QUORUMSHIFT_SRC_ERRORS_H_

#include <string>

#include "quorumshift/status.h"

namespace quorumshift {

// Only the storage host can decide or do it.
constexpr char kNeedsHost[] = "client.needs-host";

inline Status failed(const std::string& code, const std::string& message,
                     const std::string& remedy) {
  return Status{code, message, remedy};
}

// The host is of an earlier release, which lacks the call.
inline bool is_unimplemented(const Status& status) {
  return status.is("grpc.12");
}

Status closed();
Status invalid_argument(const std::string& message);
Status out_of_range(int64_t index, int64_t first, int64_t last);
// The host sent what it never sends, or has lost what it acknowledged.
Status corrupt(const std::string& message);
// A system call on a file of this machine: errno says why.
Status io_failed(const std::string& action, const std::string& path, int error);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ERRORS_H_
