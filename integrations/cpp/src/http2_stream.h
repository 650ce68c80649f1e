// A call's stream on an HTTP/2 connection, with gRPC's framing. nghttp2's callbacks only copy: the
// call's functions are called outside of them, because no exception may pass through C.
#ifndef QUORUMSHIFT_SRC_HTTP2_STREAM_H_
#define QUORUMSHIFT_SRC_HTTP2_STREAM_H_

#include <nghttp2/nghttp2.h>

#include <string>

#include "grpc_call.h"

namespace quorumshift {

class Http2Stream {
 public:
  // For the sessions that streams are submitted to.
  static void set_callbacks(nghttp2_session_callbacks* callbacks);

  explicit Http2Stream(GrpcCall* call) : call_(call) {}
  // The session refers to it until it is closed.
  Http2Stream(const Http2Stream&) = delete;
  Http2Stream& operator=(const Http2Stream&) = delete;

  bool submit(nghttp2_session* session);
  // Takes the request's next message from the call. False: nobody waits for it.
  bool load(nghttp2_session* session);
  // Gives the messages that are complete to the call. False: the answer is damaged.
  bool deliver(nghttp2_session* session);
  // The next deliver() cancels the call, and delivers nothing.
  void stop() { is_stopped_ = true; }

  // Whether load() has something to do.
  bool is_starved() const { return is_starved_ && !is_answered_ && !is_closed_; }
  bool is_closed() const { return is_closed_; }
  // Whether one of the call's functions has ended it.
  bool is_stopped() const { return is_stopped_; }

 private:
  static Http2Stream* of(nghttp2_session* session, int32_t id);
  ssize_t give(uint8_t* to, size_t size, uint32_t* flags);
  void take_header(const std::string& name, const std::string& value);
  void cancel(nghttp2_session* session);

  GrpcCall* const call_;
  int32_t id_ = -1;

  // The message that is being sent, framed, and how much of it is.
  std::string sending_;
  size_t sent_ = 0;
  bool has_ended_ = false;
  // The session waits for a message.
  bool is_starved_ = false;

  std::string received_;
  bool is_answered_ = false;
  bool is_closed_ = false;
  bool is_stopped_ = false;
  bool is_cancelled_ = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_HTTP2_STREAM_H_
