#include "entry_reader.h"

#include <utility>

#include "canonical.h"
#include "errors.h"

namespace quorumshift {
namespace {

Status damaged(int64_t index) {
  return corrupt("The storage host sent malformed entries from index " + std::to_string(index));
}

}  // namespace

Status EntryReader::some(int64_t first, int64_t last, Block* block) const {
  protocol::ReadBatchRequest request;
  *request.mutable_replica() = session_->replica();
  request.set_first(first);
  request.set_last(last);
  protocol::ReadResponse response;
  const auto call = [&] {
    return session_->client().unary("ReadBatch", request, &response, limit_);
  };
  const Status status = session_->ask(call, limit_).status;
  if (is_unimplemented(status)) {
    return all(first, last, [&](const Block& read) {
      *block = read;
      return false;
    });
  }
  if (!status.ok()) return status;
  *block = EntryBlock::parse(first, std::move(*response.mutable_canonical()));
  return *block == nullptr ? damaged(first) : Status();
}

Status EntryReader::all(int64_t first, int64_t last,
                        const std::function<bool(const Block&)>& take) const {
  int64_t next = first;
  bool is_enough = false, is_damaged = false;
  const auto on_message = [&](const char* bytes, size_t size) {
    protocol::ReadResponse response;
    Block block;
    if (response.ParseFromArray(bytes, static_cast<int>(size))) {
      block = EntryBlock::parse(next, std::move(*response.mutable_canonical()));
    }
    is_damaged = block == nullptr;
    if (is_damaged) return false;
    next = block->last() + 1;
    is_enough = !take(block);
    return !is_enough;
  };
  while (next <= last && !is_enough) {
    const Answer answer = session_->ask(
        [&] {
          protocol::ReadRequest request;
          *request.mutable_replica() = session_->replica();
          request.set_first(next);
          request.set_last(last);
          return session_->client().streamed("Read", request, on_message, limit_);
        },
        limit_);
    if (is_damaged) return damaged(next);
    if (!answer.ok()) return answer.status;
  }
  return Status();
}

Status EntryReader::configurations(int64_t first, int64_t last, const EntryVisitor& visit) const {
  const Status status = chosen(first, last, visit);
  if (!is_unimplemented(status)) return status;
  return all(first, last, [&](const Block& block) {
    for (int64_t i = block->first(); i <= block->last(); ++i) {
      const Entry entry = block->at(i);
      if (entry.type == EntryType::kConfiguration && !visit(entry)) return false;
    }
    return true;
  });
}

// By the call of a newer host, which sends nothing else.
Status EntryReader::chosen(int64_t first, int64_t last, const EntryVisitor& visit) const {
  int64_t next = first;
  bool is_damaged = false;
  const auto on_message = [&](const char* bytes, size_t size) {
    protocol::ReadConfigurationsResponse response;
    is_damaged = !response.ParseFromArray(bytes, static_cast<int>(size));
    const auto canonical = std::make_shared<std::string>(std::move(*response.mutable_canonical()));
    for (size_t at = 0; at < canonical->size() && !is_damaged;) {
      Entry entry;
      is_damaged = !parse_canonical(canonical->data() + at, canonical->size() - at, &entry);
      if (is_damaged) break;
      at += kEntryHeaderBytes + entry.size;
      next = entry.index + 1;
      entry.owner = canonical;
      if (!visit(entry)) return false;
    }
    return !is_damaged;
  };
  const auto call = [&] {
    if (next > last) return Answer();
    protocol::ReadRequest request;
    *request.mutable_replica() = session_->replica();
    request.set_first(next);
    request.set_last(last);
    return session_->client().streamed("ReadConfigurations", request, on_message, limit_);
  };
  const Answer answer = session_->ask(call, limit_);
  return is_damaged ? damaged(next) : answer.status;
}

}  // namespace quorumshift
