#include "http2_stream.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "percent.h"

namespace quorumshift {
namespace {

// Before each message: a byte for compression, which is not used, and the length, big-endian.
constexpr size_t kPrefixBytes = 5;
// Above whatever a host sends: its largest write, and what goes with it.
constexpr size_t kLargestMessage = 128 << 20;

size_t length_of(const char* prefix) {
  size_t length = 0;
  for (int i = 1; i < 5; ++i) length = length << 8 | static_cast<unsigned char>(prefix[i]);
  return length;
}

void set_length(std::string* framed) {
  size_t length = framed->size() - kPrefixBytes;
  for (int i = 4; i > 0; --i, length >>= 8) (*framed)[i] = static_cast<char>(length & 0xff);
}

// It refers to both texts.
nghttp2_nv header(const char* name, const char* value) {
  nghttp2_nv pair;
  pair.name = reinterpret_cast<uint8_t*>(const_cast<char*>(name));
  pair.namelen = std::strlen(name);
  pair.value = reinterpret_cast<uint8_t*>(const_cast<char*>(value));
  pair.valuelen = std::strlen(value);
  pair.flags = NGHTTP2_NV_FLAG_NONE;
  return pair;
}

}  // namespace

Http2Stream* Http2Stream::of(nghttp2_session* session, int32_t id) {
  return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session, id));
}

void Http2Stream::set_callbacks(nghttp2_session_callbacks* callbacks) {
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks, [](nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name,
                    size_t name_size, const uint8_t* value, size_t value_size, uint8_t, void*) {
        Http2Stream* stream = of(session, frame->hd.stream_id);
        if (stream != nullptr) {
          stream->take_header(std::string(reinterpret_cast<const char*>(name), name_size),
                              std::string(reinterpret_cast<const char*>(value), value_size));
        }
        return 0;
      });
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
      callbacks,
      [](nghttp2_session* session, uint8_t, int32_t id, const uint8_t* data, size_t size, void*) {
        Http2Stream* stream = of(session, id);
        if (stream != nullptr && !stream->is_stopped_) {
          stream->received_.append(reinterpret_cast<const char*>(data), size);
        }
        return 0;
      });
  nghttp2_session_callbacks_set_on_frame_recv_callback(
      callbacks, [](nghttp2_session* session, const nghttp2_frame* frame, void*) {
        Http2Stream* stream = of(session, frame->hd.stream_id);
        const bool may_end = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
        if (stream != nullptr && may_end && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
          stream->is_answered_ = true;
        }
        return 0;
      });
  nghttp2_session_callbacks_set_on_stream_close_callback(
      callbacks, [](nghttp2_session* session, int32_t id, uint32_t, void*) {
        Http2Stream* stream = of(session, id);
        if (stream != nullptr) stream->is_closed_ = true;
        return 0;
      });
}

bool Http2Stream::submit(nghttp2_session* session) {
  const nghttp2_nv headers[] = {
      header(":method", "POST"),
      header(":scheme", "http"),
      header(":path", call_->path.c_str()),
      header(":authority", "localhost"),
      header("te", "trailers"),
      header("content-type", "application/grpc"),
      header("user-agent", "quorumshift-cpp"),
  };
  nghttp2_data_provider body;
  body.source.ptr = this;
  body.read_callback = [](nghttp2_session*, int32_t, uint8_t* to, size_t size, uint32_t* flags,
                          nghttp2_data_source* source, void*) {
    return static_cast<Http2Stream*>(source->ptr)->give(to, size, flags);
  };
  const size_t count = sizeof headers / sizeof headers[0];
  id_ = nghttp2_submit_request(session, nullptr, headers, count, &body, this);
  return id_ > 0;
}

ssize_t Http2Stream::give(uint8_t* to, size_t size, uint32_t* flags) {
  const size_t count = std::min(size, sending_.size() - sent_);
  if (count == 0 && !has_ended_) {
    is_starved_ = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  std::memcpy(to, sending_.data() + sent_, count);
  sent_ += count;
  if (has_ended_) *flags |= NGHTTP2_DATA_FLAG_EOF;
  return static_cast<ssize_t>(count);
}

bool Http2Stream::load(nghttp2_session* session) {
  if (!is_starved()) return false;
  is_starved_ = false;
  sending_.assign(kPrefixBytes, '\0');
  sent_ = 0;
  const GrpcCall::Next next = call_->next(&sending_);
  if (next == GrpcCall::Next::kMessage) {
    set_length(&sending_);
  } else {
    sending_.clear();
    has_ended_ = true;
  }
  if (next == GrpcCall::Next::kStop) {
    is_stopped_ = true;
    cancel(session);
  } else {
    nghttp2_session_resume_data(session, id_);
  }
  return true;
}

bool Http2Stream::deliver(nghttp2_session* session) {
  size_t at = 0;
  while (!is_stopped_ && received_.size() - at >= kPrefixBytes) {
    const size_t length = length_of(&received_[at]);
    if (received_[at] != 0 || length > kLargestMessage) return false;
    if (received_.size() - at - kPrefixBytes < length) break;
    is_stopped_ = !call_->on_message(&received_[at] + kPrefixBytes, length);
    at += kPrefixBytes + length;
  }
  received_.erase(0, at);
  // The host may answer before it has the whole request: it wants no more of it then.
  if (!is_closed_ && (is_stopped_ || (is_answered_ && !has_ended_))) cancel(session);
  return true;
}

void Http2Stream::take_header(const std::string& name, const std::string& value) {
  if (name == "grpc-status") call_->status = std::atoi(value.c_str());
  if (name == "grpc-message") call_->message = decode_percent(value);
  if (name == "quorumshift-code") call_->code = value;
  if (name == "quorumshift-retryable") call_->retryable = value == "true";
}

void Http2Stream::cancel(nghttp2_session* session) {
  if (is_cancelled_) return;
  has_ended_ = is_cancelled_ = true;
  nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id_, NGHTTP2_CANCEL);
}

}  // namespace quorumshift
