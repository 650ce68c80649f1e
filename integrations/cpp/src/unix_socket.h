#ifndef QUORUMSHIFT_SRC_UNIX_SOCKET_H_
#define QUORUMSHIFT_SRC_UNIX_SOCKET_H_

#include <string>

#include "file_descriptor.h"

namespace quorumshift {

// Connects without waiting. After a failure the result is not open, and errno is EAGAIN if the
// listener's queue is full.
FileDescriptor connect_to(const std::string& socket_path);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_UNIX_SOCKET_H_
