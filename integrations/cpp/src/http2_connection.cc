#include "http2_connection.h"

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <utility>

#include "unix_socket.h"

namespace quorumshift {
namespace {

// What the host may send before this side has taken it.
constexpr int32_t kWindowBytes = 8 << 20;
// Frames are gathered up to here, so that a small call is sent at once.
constexpr size_t kOutputBytes = 256 << 10;
constexpr size_t kInputBytes = 64 << 10;

bool would_block() {
  return errno == EAGAIN || errno == EWOULDBLOCK;
}

}  // namespace

std::unique_ptr<Http2Connection> Http2Connection::connect(const std::string& socket_path) {
  FileDescriptor socket = connect_to(socket_path);
  if (!socket.is_open()) return nullptr;
  return std::unique_ptr<Http2Connection>(new Http2Connection(std::move(socket)));
}

Http2Connection::Http2Connection(FileDescriptor socket)
    : socket_(std::move(socket)), input_(kInputBytes) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  Http2Stream::set_callbacks(callbacks);
  nghttp2_session_client_new(&session_, callbacks, this);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, static_cast<uint32_t>(kWindowBytes)},
  };
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, 2);
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kWindowBytes);
}

Http2Connection::~Http2Connection() {
  nghttp2_session_del(session_);
}

bool Http2Connection::is_usable() {
  return receive() && nghttp2_session_check_request_allowed(session_) != 0;
}

Http2Connection::Ended Http2Connection::run(GrpcCall* call, const WaitLimit& limit) {
  Http2Stream stream(call);
  if (!stream.submit(session_)) return Ended::kBroken;
  for (;;) {
    if (!stream.deliver(session_)) return Ended::kBroken;
    if (!stream.is_closed() && !send(&stream)) return Ended::kBroken;
    if (stream.is_closed()) break;
    const Waited waited = limit.for_socket(socket_.get(), awaited().events);
    if (waited == Waited::kTimeout) return Ended::kTimeout;
    if (waited == Waited::kEnded) return Ended::kClosed;
    if (!receive()) return Ended::kBroken;
  }
  if (stream.is_stopped()) return Ended::kStopped;
  return call->status < 0 ? Ended::kBroken : Ended::kAnswered;
}

bool Http2Connection::advance(Http2Stream* stream) {
  stream->load(session_);
  return stream->deliver(session_) && send(stream);
}

pollfd Http2Connection::awaited() const {
  return {socket_.get(), static_cast<short>(output_.empty() ? POLLIN : POLLIN | POLLOUT), 0};
}

bool Http2Connection::send(Http2Stream* stream) {
  for (;;) {
    if (!gather(stream)) return false;
    if (output_.empty()) return true;
    if (!flush()) return false;
    if (!output_.empty()) return true;
  }
}

bool Http2Connection::gather(Http2Stream* stream) {
  while (output_.size() < kOutputBytes) {
    const uint8_t* frame = nullptr;
    const ssize_t size = nghttp2_session_mem_send(session_, &frame);
    if (size < 0) return false;
    if (size > 0) {
      output_.append(reinterpret_cast<const char*>(frame), static_cast<size_t>(size));
    } else if (!stream->load(session_)) {
      return true;
    }
  }
  return true;
}

bool Http2Connection::flush() {
  while (sent_ < output_.size()) {
    const ssize_t size =
        ::send(socket_.get(), &output_[sent_], output_.size() - sent_, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size < 0 && errno == EINTR) continue;
    if (size < 0) return would_block();
    sent_ += static_cast<size_t>(size);
  }
  output_.clear();
  sent_ = 0;
  return true;
}

bool Http2Connection::receive() {
  const ssize_t size = recv(socket_.get(), input_.data(), input_.size(), MSG_DONTWAIT);
  if (size < 0) return would_block() || errno == EINTR;
  if (size == 0) return false;
  return nghttp2_session_mem_recv(session_, input_.data(), static_cast<size_t>(size)) == size;
}

}  // namespace quorumshift
