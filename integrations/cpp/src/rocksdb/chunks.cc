#include "chunks.h"

#include <lz4.h>

#include <algorithm>

#include "canonical.h"
#include "crc32c.h"
#include "files.h"

namespace quorumshift {
namespace {

enum ValueKind { kPlainUnsealed, kLz4Unsealed, kPlain, kLz4, kNumbered };

// The kind and the checksum.
constexpr size_t kHeadBytes = 5;
// As in storage/engines/chunk-cutting.ts and large-entries.ts.
constexpr size_t kChunkBytes = 256 << 10, kMaxWholeBytes = 8 << 20, kPieceBytes = 2 << 20;
constexpr size_t kMaxPackedBytes = 1 << 20;

// @param number 0 for none
std::string value_of(const char* content, size_t size, uint64_t number) {
  std::string value(kHeadBytes, number == 0 ? kPlain : kNumbered);
  for (int i = 0; number != 0 && i < 8; ++i) value += static_cast<char>(number >> 8 * i);
  value.append(content, size);
  const uint32_t crc = crc32c(&value[kHeadBytes], value.size() - kHeadBytes);
  for (int i = 0; i < 4; ++i) value[1 + i] = static_cast<char>(crc >> 8 * i);
  return value;
}

bool unpack(const char* packed, size_t size, std::string* to) {
  if (size < 4 || little_endian(packed, 4) > kMaxPackedBytes) return false;
  const int bytes = static_cast<int>(little_endian(packed, 4));
  const size_t at = to->size();
  to->resize(at + bytes);
  return LZ4_decompress_safe(packed + 4, &(*to)[at], static_cast<int>(size - 4), bytes) == bytes;
}

// False if the value is damaged.
bool append_content(const char* value, size_t size, std::string* to, uint64_t* number) {
  const int kind = size == 0 ? -1 : value[0];
  const size_t head = kind < kPlain ? 1 : kHeadBytes + (kind == kNumbered ? 8 : 0);
  if (kind < 0 || kind > kNumbered || size < head) return false;
  if (head > 1 && crc32c(value + kHeadBytes, size - kHeadBytes) != little_endian(value + 1, 4)) {
    return false;
  }
  *number = kind == kNumbered ? little_endian(value + kHeadBytes, 8) : 0;
  if (kind == kLz4 || kind == kLz4Unsealed) return unpack(value + head, size - head, to);
  to->append(value + head, size - head);
  return true;
}

}  // namespace

std::string Chunks::key(int64_t index, uint32_t piece) const {
  std::string key = prefix_;
  for (int i = 7; i >= 0; --i) key += static_cast<char>(index >> 8 * i);
  for (int i = 3; piece > 0 && i >= 0; --i) key += static_cast<char>(piece >> 8 * i);
  return key;
}

KeyRange Chunks::keys(int64_t start, int64_t end) const {
  return {key(start), key(end)};
}

Status Chunks::read(int64_t index, int64_t last, Run* run) const {
  std::string start;
  const auto find = [&](const std::string& found, const char*, size_t) {
    if (!is_piece(found)) start = found;
    return start.empty();
  };
  Status status = database_->scan({key(0), key(index, 1)}, Database::Order::kDescending, find);
  if (!status.ok() || start.empty()) return status;

  std::string bytes;
  size_t chunk_at = 0;
  bool is_intact = true, needs_piece = false;
  Entry entry;
  const auto add = [&](const std::string& found, const char* value, size_t size) {
    // A crash may have left pieces that belong to no chunk.
    if (is_piece(found) && !needs_piece) return true;
    if (!needs_piece) chunk_at = bytes.size();
    is_intact = is_piece(found) == needs_piece && append_content(value, size, &bytes, &run->write);
    needs_piece = !parse_canonical(bytes.data() + chunk_at, bytes.size() - chunk_at, &entry);
    return is_intact && (needs_piece || bytes.size() < kChunkBytes);
  };
  status = database_->scan({start, key(last, UINT32_MAX)}, Database::Order::kAscending, add);
  if (!status.ok()) return status;
  if (is_intact && parse_canonical(bytes.data(), bytes.size(), &entry) &&
      key(entry.index) == start) {
    run->entries = EntryBlock::parse(entry.index, std::move(bytes));
  }
  return run->entries ? status : damaged(database_->path(), "a chunk of the log cannot be read");
}

bool Chunks::put(const EntryBlock& block, int64_t last, uint64_t number,
                 DatabaseWrite* write) const {
  bool has_pieces = false;
  for (int64_t next = block.first(); next <= last;) {
    const Entry first = block.at(next++);
    const char* const bytes = first.data - kEntryHeaderBytes;
    size_t size = kEntryHeaderBytes + first.size;
    for (; next <= last; ++next) {
      const size_t longer = size + kEntryHeaderBytes + block.at(next).size;
      if (longer > kChunkBytes) break;
      size = longer;
    }
    if (size <= kMaxWholeBytes) {
      write->put(key(first.index), value_of(bytes, size, number));
      continue;
    }
    has_pieces = true;
    for (size_t at = 0; at < size; at += kPieceBytes) {
      write->put(key(first.index, static_cast<uint32_t>(at / kPieceBytes)),
                 value_of(bytes + at, std::min(kPieceBytes, size - at), 0));
    }
  }
  return has_pieces;
}

}  // namespace quorumshift
