#include "host_client.h"

#include <poll.h>

#include <cerrno>
#include <cstring>
#include <map>
#include <utility>

#include "errors.h"

namespace quorumshift {
namespace {

constexpr size_t kIdleConnections = 8;

}  // namespace

std::shared_ptr<HostClient> HostClient::of(const std::string& socket) {
  static std::mutex mutex;
  static auto* const clients = new std::map<std::string, std::weak_ptr<HostClient>>;
  std::lock_guard<std::mutex> lock(mutex);
  std::weak_ptr<HostClient>& known = (*clients)[socket];
  std::shared_ptr<HostClient> client = known.lock();
  if (client == nullptr) known = client = std::make_shared<HostClient>(socket);
  return client;
}

Answer HostClient::unary(const std::string& method, const google::protobuf::MessageLite& request,
                         google::protobuf::MessageLite* response, const WaitLimit& limit) {
  bool is_read = false;
  const auto read = [&](const char* bytes, size_t size) {
    is_read = response->ParseFromArray(bytes, static_cast<int>(size));
    return true;
  };
  Answer answer = streamed(method, request, read, limit);
  if (answer.ok() && !is_read)
    return refused(corrupt("Cannot read the storage host's answer to " + method));
  return answer;
}

Answer HostClient::streamed(const std::string& method, const google::protobuf::MessageLite& request,
                            const std::function<bool(const char*, size_t)>& on_message,
                            const WaitLimit& limit) {
  GrpcCall call;
  call.path = method;
  call.next = GrpcCall::only(request.SerializeAsString());
  call.on_message = on_message;
  return run(std::move(call), limit);
}

Answer HostClient::run(GrpcCall call, const WaitLimit& limit) {
  Connection connection = take();
  if (connection == nullptr) connection = Http2Connection::connect(socket_);
  if (connection == nullptr && errno == EAGAIN) {
    // The storage host runs, but accepts no connections.
    return Answer{Outcome::kInterrupted, timed_out(socket_, Status()).status};
  }
  if (connection == nullptr) return unreachable(socket_, std::strerror(errno));
  const bool is_describe = call.path == "Describe";
  call.path = kServicePath + call.path;
  const Http2Connection::Ended ended = connection->run(&call, limit);
  const bool is_whole =
      ended == Http2Connection::Ended::kAnswered || ended == Http2Connection::Ended::kStopped;
  if (is_whole) keep(std::move(connection));
  if (is_describe && ended == Http2Connection::Ended::kTimeout) {
    const std::lock_guard<std::mutex> lock(mutex_);
    unanswered_ = std::move(connection);
  }
  return answer_of(call, ended, socket_);
}

bool HostClient::hangs() {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (unanswered_ == nullptr) return false;
  pollfd socket = unanswered_->awaited();
  if (poll(&socket, 1, 0) != 0) unanswered_ = nullptr;
  return unanswered_ != nullptr;
}

HostClient::Connection HostClient::take() {
  for (;;) {
    Connection connection;
    {
      std::lock_guard<std::mutex> lock(mutex_);
      if (idle_.empty()) return nullptr;
      connection = std::move(idle_.back());
      idle_.pop_back();
    }
    if (connection->is_usable()) return connection;
  }
}

void HostClient::keep(Connection connection) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (idle_.size() < kIdleConnections) idle_.push_back(std::move(connection));
}

}  // namespace quorumshift
