// The replica's log: changes go to the host one after another; what they leave is known in memory.
#ifndef QUORUMSHIFT_SRC_LOG_H_
#define QUORUMSHIFT_SRC_LOG_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "entry_cache.h"
#include "entry_reader.h"
#include "quorumshift/entry.h"
#include "quorumshift/options.h"
#include "quorumshift/own_storage.h"
#include "quorumshift/status.h"
#include "session.h"
#include "term_table.h"

namespace quorumshift {

// Any thread may call it.
class Log {
 public:
  Log(Session* session, const Options& options);

  // Before a session opens: what the host must have.
  void know(const LeftStorage& left);
  // What a session that opens found; an error when the host has lost entries.
  Status check(const protocol::ReplicaState& found);
  // Takes over what was found; once, before anything else.
  Status open(const WaitLimit& limit);

  int64_t first_index() const;
  int64_t last_index() const;
  int64_t term(int64_t index) const;

  Status entry(int64_t index, Entry* entry);
  bool cached_entry(int64_t index, Entry* entry) const;
  Status read(int64_t first, int64_t last, const EntryVisitor& visit);

  Status read_configurations(const EntryVisitor& visit) const;

  // Whether the host takes canonical entries of this size at once.
  Status check_size(int64_t first, size_t bytes) const;
  // Canonical entries from `first` on. They follow the log, or replace its end.
  Status append(int64_t first, std::string canonical, bool replaces);
  Status truncate_prefix(int64_t first_kept);
  Status truncate_suffix(int64_t last_kept);
  Status reset(int64_t next_index);

 private:
  using Block = EntryCache::Block;
  struct Range {
    int64_t first = 1, last = 0;
    bool holds(int64_t index) const { return first <= index && index <= last; }
  };

  // Makes a change durable, then calls `applied` under the lock.
  // @param shrinks it may take entries away
  Status change(protocol::WriteRequest* request, bool shrinks,
                const std::function<void()>& applied);
  // Learns what the host holds.
  Status adopt(const WaitLimit& limit);
  void appended(Block block, bool replaces);
  void begin_at(int64_t next_index);

  // The block that has the entry, null when it is not in memory; an error when the log has it not.
  Status find(int64_t index, Block* block) const;

  Session* const session_;
  const std::chrono::milliseconds timeout_;

  // Held for a whole change.
  std::mutex changing_;

  // Of all that follows. Never held while the host is asked.
  mutable std::mutex mutex_;
  Range range_;
  TermTable terms_;
  EntryCache cache_;
  // As the latest session found it.
  Range found_;
  int64_t found_last_term_ = 0;
  // This process has written the log itself before.
  bool is_known_ = false;
  // A change that may take entries away is under way.
  bool may_shrink_ = false;
  // A change has failed and may be durable all the same.
  bool is_uncertain_ = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_LOG_H_
