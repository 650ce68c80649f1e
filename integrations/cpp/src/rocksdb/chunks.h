// The log's rows, as storage/families/rocksdb/engine.ts and chunk-value.ts define them. A chunk is
// a run of canonical entries under its first index. A large entry continues in pieces.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_CHUNKS_H_
#define QUORUMSHIFT_SRC_ROCKSDB_CHUNKS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "database.h"
#include "entry_block.h"

namespace quorumshift {

constexpr int64_t kEndOfIndexes = INT64_MAX;

class Chunks {
 public:
  struct Run {
    // Null if there is no chunk.
    std::shared_ptr<const EntryBlock> entries;
    // The write number in the last chunk; 0 if it has none.
    uint64_t write = 0;
  };

  Chunks(const Database* database, const std::string& prefix)
      : database_(database), prefix_(prefix + "e") {}

  // Of the chunks that begin in [start, end), with their pieces.
  KeyRange keys(int64_t start, int64_t end) const;
  // Reads the last chunk that begins at or before `index`. Reads ahead a little, if `last` is
  // beyond that chunk.
  Status read(int64_t index, int64_t last, Run* run) const;
  // Adds the block's entries up to `last`.
  // @return whether the write needs the range record, because it has a large entry
  bool put(const EntryBlock& block, int64_t last, uint64_t number, DatabaseWrite* write) const;

 private:
  std::string key(int64_t index, uint32_t piece = 0) const;
  bool is_piece(const std::string& key) const { return key.size() != prefix_.size() + 8; }

  const Database* const database_;
  const std::string prefix_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_CHUNKS_H_
