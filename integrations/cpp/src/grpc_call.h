// One gRPC call: what is sent, and what came.
#ifndef QUORUMSHIFT_SRC_GRPC_CALL_H_
#define QUORUMSHIFT_SRC_GRPC_CALL_H_

#include <functional>
#include <string>
#include <utility>

namespace quorumshift {

// Precedes the name of a method.
constexpr char kServicePath[] = "/quorumshift.host.v1.StorageHost/";

struct GrpcCall {
  enum class Next { kMessage, kEnd, kStop };

  // For `next`: a request of one message.
  static std::function<Next(std::string*)> only(std::string request) {
    return [request = std::move(request), is_given = false](std::string* message) mutable {
      if (std::exchange(is_given, true)) return Next::kEnd;
      *message += request;
      return Next::kMessage;
    };
  }

  std::string path;
  // Appends the request's next message; asked for once the one before is on its way.
  std::function<Next(std::string*)> next;
  // Takes each message of the answer. False: enough, the rest is not wanted.
  std::function<bool(const char*, size_t)> on_message;

  // What the answer ended with; -1 until then.
  int status = -1;
  std::string message, code;
  bool retryable = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_GRPC_CALL_H_
