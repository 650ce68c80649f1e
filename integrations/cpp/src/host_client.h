// Calls of the storage host's protocol, on connections that the process keeps between them.
#ifndef QUORUMSHIFT_SRC_HOST_CLIENT_H_
#define QUORUMSHIFT_SRC_HOST_CLIENT_H_

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "answer.h"
#include "grpc_call.h"
#include "http2_connection.h"
#include "storage_host.pb.h"
#include "wait_limit.h"

namespace quorumshift {

namespace protocol = ::quorumshift::host::v1;

// Any thread may call it. A call blocks its thread, and has a connection for itself meanwhile.
class HostClient {
 public:
  // The one of this socket: the stores of a process share its connections.
  static std::shared_ptr<HostClient> of(const std::string& socket);
  explicit HostClient(std::string socket) : socket_(std::move(socket)) {}
  const std::string& socket() const { return socket_; }

  // One message each way.
  Answer unary(const std::string& method, const google::protobuf::MessageLite& request,
               google::protobuf::MessageLite* response, const WaitLimit& limit);
  // One message, answered by a stream.
  Answer streamed(const std::string& method, const google::protobuf::MessageLite& request,
                  const std::function<bool(const char*, size_t)>& on_message,
                  const WaitLimit& limit);
  // Any call; its path is the method's name.
  Answer run(GrpcCall call, const WaitLimit& limit);
  // Whether a Describe has timed out, and the storage host has neither answered it nor exited
  // since.
  bool hangs();

 private:
  using Connection = std::unique_ptr<Http2Connection>;

  Connection take();
  void keep(Connection connection);

  const std::string socket_;
  std::mutex mutex_;
  std::vector<Connection> idle_;
  // The connection of that Describe. It is only polled, because its call no longer exists.
  Connection unanswered_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_HOST_CLIENT_H_
