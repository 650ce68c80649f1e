// HTTP/2 on a unix socket by blocking calls: the thread that calls writes and reads itself, one
// call at a time on each connection. So it keeps its thread for the whole call, as in an fsync, and
// a lock that the caller holds meanwhile stays with that thread.
#ifndef QUORUMSHIFT_SRC_HTTP2_CONNECTION_H_
#define QUORUMSHIFT_SRC_HTTP2_CONNECTION_H_

#include <nghttp2/nghttp2.h>
#include <poll.h>

#include <memory>
#include <string>
#include <vector>

#include "file_descriptor.h"
#include "grpc_call.h"
#include "http2_stream.h"
#include "wait_limit.h"

namespace quorumshift {

class Http2Connection {
 public:
  // Null, with errno, when nobody listens there.
  static std::unique_ptr<Http2Connection> connect(const std::string& socket_path);
  ~Http2Connection();
  Http2Connection(const Http2Connection&) = delete;
  Http2Connection& operator=(const Http2Connection&) = delete;

  // Whether it takes another call: the host may have ended it meanwhile.
  bool is_usable();

  // kStopped: by one of the call's functions.
  enum class Ended { kAnswered, kStopped, kBroken, kTimeout, kClosed };
  // After anything but kAnswered and kStopped, or an exception of the call's functions, which
  // passes through, the connection must not be used again.
  Ended run(GrpcCall* call, const WaitLimit& limit);

  // In place of run(), for many calls at once. A stream must live until it is closed or the
  // connection is deleted. After false, the connection must not be used again.
  bool begin(Http2Stream* stream) { return stream->submit(session_) && send(stream); }
  // Delivers what is_usable() has received for the stream, and sends what the socket takes.
  bool advance(Http2Stream* stream);
  // What to wait for before the next advance().
  pollfd awaited() const;

 private:
  explicit Http2Connection(FileDescriptor socket);
  // Sends what there is, until the socket or the host must take something first.
  bool send(Http2Stream* stream);
  bool gather(Http2Stream* stream);
  bool flush();
  // Takes what has come, without waiting.
  bool receive();

  const FileDescriptor socket_;
  nghttp2_session* session_ = nullptr;
  // What is still to be sent, from `sent_` on.
  std::string output_;
  size_t sent_ = 0;
  std::vector<uint8_t> input_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_HTTP2_CONNECTION_H_
