#ifndef QUORUMSHIFT_ENTRY_H_
#define QUORUMSHIFT_ENTRY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

namespace quorumshift {

/// The kind of a log entry. The numbers are those of braft's ENTRY_TYPE_*.
enum class EntryType : uint8_t { kNoOp = 1, kData = 2, kConfiguration = 3 };

/// One entry of the log, as it is read.
struct Entry {
  int64_t index = 0;
  int64_t term = 0;
  EntryType type = EntryType::kData;
  /// The payload: `size` bytes, valid while `owner` or a copy of it lives.
  const char* data = nullptr;
  size_t size = 0;
  /// Holds the bytes of this entry and of its neighbours, about 1 MiB. To keep an entry for long,
  /// copy its payload instead.
  std::shared_ptr<const void> owner;
};

/// Receives each entry in order, and returns false to stop reading. It runs on the reading thread
/// without a lock, so it may call the store.
using EntryVisitor = std::function<bool(const Entry&)>;

}  // namespace quorumshift

#endif  // QUORUMSHIFT_ENTRY_H_
