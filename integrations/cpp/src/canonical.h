// Canonical entries: the one shape that entries have on their way (docs/internals/image-format.md). 24 bytes
// big-endian (term i64, type u8, three zero bytes, payload length u32, index i64), then the
// payload.
#ifndef QUORUMSHIFT_SRC_CANONICAL_H_
#define QUORUMSHIFT_SRC_CANONICAL_H_

#include <cstdint>
#include <string>

#include "quorumshift/entry.h"

namespace quorumshift {

constexpr size_t kEntryHeaderBytes = 24;

// Appends the header, and room for the payload; returns where that begins.
char* append_canonical(std::string* to, int64_t index, int64_t term, EntryType type, size_t size);

// Reads the entry at the beginning of these bytes; false when it is cut short. `owner` is not set.
bool parse_canonical(const char* bytes, size_t size, Entry* entry);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_CANONICAL_H_
