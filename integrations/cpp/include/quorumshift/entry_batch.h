#ifndef QUORUMSHIFT_ENTRY_BATCH_H_
#define QUORUMSHIFT_ENTRY_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "quorumshift/entry.h"

namespace quorumshift {

/// Consecutive entries to append to the log. A batch may have any size, because the store
/// splits it into as many requests as the host's limits need.
///
///     EntryBatch batch(store->last_index() + 1);
///     batch.add(term, EntryType::kData, "payload");
///     Status status = store->append(std::move(batch));
///
/// A batch is used by one thread at a time.
class EntryBatch {
 public:
  /// Creates an empty batch whose first entry will have this index.
  explicit EntryBatch(int64_t first_index);

  /// Adds the next entry, and returns the buffer for its payload. The caller must write exactly
  /// `size` bytes there before it calls the batch again. Use it for payloads that are not
  /// contiguous (butil::IOBuf::copy_to). A payload must be smaller than 4 GiB, and the storage
  /// host's limit is lower.
  char* add(int64_t term, EntryType type, size_t size);
  /// Adds the next entry with a copy of this payload.
  void add(int64_t term, EntryType type, const std::string& payload);

  int64_t first_index() const { return first_; }
  /// Returns the index of the last entry, or first_index() - 1 if the batch is empty.
  int64_t last_index() const { return next_ - 1; }
  bool empty() const { return next_ == first_; }

 private:
  friend class RocksDbStore;
  friend class Store;

  /// What goes into one request: canonical entries back to back (docs/internals/image-format.md).
  struct Part {
    int64_t first;
    std::string canonical;
  };

  int64_t first_;
  int64_t next_;
  std::vector<Part> parts_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_ENTRY_BATCH_H_
