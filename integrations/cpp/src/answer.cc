#include "answer.h"

#include <set>
#include <utility>

#include "errors.h"

namespace quorumshift {
namespace {

using Codes = std::set<std::string>;

// The host ends a session with them, or must read its disk anew: the client opens again.
const Codes& reopening() {
  static const Codes codes = {kFenced, "instance.closed", "instance.poisoned", "instance.locked"};
  return codes;
}

const Codes& busy() {
  static const Codes codes = {"replica.opening", "session.stream-idle", "session.too-many-streams"};
  return codes;
}

// gRPC statuses that no second try changes: INVALID_ARGUMENT, PERMISSION_DENIED,
// RESOURCE_EXHAUSTED, UNIMPLEMENTED, UNAUTHENTICATED.
bool is_final(int status) {
  return status == 3 || status == 7 || status == 8 || status == 12 || status == 16;
}

Outcome outcome_of(const GrpcCall& call) {
  if (call.status == 0) return Outcome::kDone;
  if (call.code == "io.failed") return Outcome::kDiskFailed;
  if (busy().count(call.code) > 0) return Outcome::kBusy;
  if (call.code.empty()) return is_final(call.status) ? Outcome::kRefused : Outcome::kInterrupted;
  const bool interrupted = call.retryable || reopening().count(call.code) > 0;
  return interrupted ? Outcome::kInterrupted : Outcome::kRefused;
}

// The host sends "message (remedy)".
Status status_of(const GrpcCall& call) {
  Status status;
  status.code = call.code.empty() ? "grpc." + std::to_string(call.status) : call.code;
  status.message = call.message;
  if (call.code.empty() || call.message.empty() || call.message.back() != ')') return status;
  int depth = 0;
  for (size_t at = call.message.size(); at-- > 0;) {
    if (call.message[at] == ')') ++depth;
    if (call.message[at] == '(') --depth;
    if (depth > 0) continue;
    status.remedy = call.message.substr(at + 1, call.message.size() - at - 2);
    status.message = call.message.substr(0, at > 0 ? at - 1 : 0);
    break;
  }
  return status;
}

}  // namespace

Answer answer_of(const GrpcCall& call, Http2Connection::Ended ended, const std::string& socket) {
  switch (ended) {
    case Http2Connection::Ended::kAnswered:
      if (call.status == 0) return Answer();
      return Answer{outcome_of(call), status_of(call)};
    case Http2Connection::Ended::kStopped:
      return Answer();
    case Http2Connection::Ended::kTimeout:
      return timed_out(socket, Status());
    case Http2Connection::Ended::kClosed:
      return Answer{Outcome::kClosed, closed()};
    case Http2Connection::Ended::kBroken:
      break;
  }
  return unreachable(socket, "the connection has ended");
}

Answer unreachable(const std::string& socket, const std::string& reason) {
  return Answer{Outcome::kInterrupted,
                failed("host.unreachable",
                       "Cannot reach the storage host at " + socket + " (" + reason + ")",
                       "Start it (\"quorumshift host\").")};
}

Answer timed_out(const std::string& host, const Status& last) {
  const std::string cause = last.ok() ? "" : ", and the last attempt failed with " + last.text();
  return Answer{Outcome::kTimeout,
                failed(kTimeout, "The storage host (" + host + ") did not respond in time" + cause,
                       "Find out why it is down or hangs.")};
}

Answer refused(Status status) {
  return Answer{Outcome::kRefused, std::move(status)};
}

}  // namespace quorumshift
