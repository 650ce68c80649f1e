// A connection for changes alone, without HTTP/2 and gRPC, which take longer than the host's disk
// does: docs/internals/storage-host-protocol.md, "Write connections". By blocking calls on the caller's
// thread, as Http2Connection.
#ifndef QUORUMSHIFT_SRC_WRITE_CONNECTION_H_
#define QUORUMSHIFT_SRC_WRITE_CONNECTION_H_

#include <string>
#include <utility>

#include "answer.h"
#include "file_descriptor.h"
#include "storage_host.pb.h"
#include "wait_limit.h"

namespace quorumshift {

namespace protocol = ::quorumshift::host::v1;

// One call at a time.
class WriteConnection {
 public:
  // Connects with the first change.
  explicit WriteConnection(std::string socket_path) : path_(std::move(socket_path)) {}

  // Sends a change and waits until it is durable. After anything but success the connection must
  // not be used again.
  Answer write(const protocol::WriteRequest& change, const WaitLimit& limit);

 private:
  using Ended = Http2Connection::Ended;

  // kAnswered: also by a failure.
  Ended exchange(const std::string& frame, const WaitLimit& limit, protocol::WriteAnswer* answer);
  // kAnswered: all is sent.
  Ended send_all(const std::string& frame, const WaitLimit& limit);

  const std::string path_;
  FileDescriptor socket_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_WRITE_CONNECTION_H_
