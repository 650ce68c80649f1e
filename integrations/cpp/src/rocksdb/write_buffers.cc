#include "write_buffers.h"

#include <algorithm>
#include <utility>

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

bool WriteBuffers::add(Database* database, uint64_t bytes) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Bytes& own = sizes_[database];
  // RocksDB flushes a full buffer by itself.
  const uint64_t added = std::min(bytes, kWriteBufferBytes - own.held);
  for (Bytes* sum : {&own, &total_}) *sum = {sum->held + added, sum->active + added};
  const auto is_smaller = [](auto one, auto other) {
    return one.second.active < other.second.active;
  };
  while (total_.active > budget_) {
    const auto largest = std::max_element(sizes_.begin(), sizes_.end(), is_smaller);
    largest->first->flush_soon();
    total_.active -= std::exchange(largest->second.active, 0);
  }
  // A group that writes little does not wait for those that write much.
  return total_.held / 2 > budget_ && own.held >= total_.held / sizes_.size();
}

void WriteBuffers::forget(Database* database) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const Bytes own = sizes_[database];
  total_ = {total_.held - own.held, total_.active - own.active};
  sizes_.erase(database);
}

}  // namespace quorumshift
