#include "write_buffers.h"

#include <algorithm>

#include "database.h"

namespace quorumshift {

WriteBuffers& WriteBuffers::of_process() {
  static WriteBuffers* const buffers = new WriteBuffers;
  return *buffers;
}

void WriteBuffers::set_budget(uint64_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  budget_ = bytes;
}

void WriteBuffers::add(Database* database, uint64_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  uint64_t& size = sizes_[database];
  total_ -= size;
  // RocksDB flushes a full buffer by itself.
  size = std::min(size + bytes, kWriteBufferBytes);
  total_ += size;
  while (total_ > budget_) {
    const auto largest = std::max_element(sizes_.begin(), sizes_.end(), [](auto one, auto other) {
      return one.second < other.second;
    });
    largest->first->flush_soon();
    total_ -= largest->second;
    sizes_.erase(largest);
  }
}

void WriteBuffers::forget(Database* database) {
  const std::lock_guard<std::mutex> lock(mutex_);
  total_ -= sizes_[database];
  sizes_.erase(database);
}

}  // namespace quorumshift
