#include "log.h"

#include <algorithm>
#include <utility>

#include "errors.h"
#include "term_search.h"

namespace quorumshift {
namespace {

// Who reads one entry reads the next: a follower that lags, a state machine after a restart.
constexpr int64_t kReadAhead = 128;

std::string text_of(int64_t first, int64_t last) {
  return std::to_string(first) + ".." + std::to_string(last);
}

}  // namespace

Log::Log(Session* session, const Options& options)
    : session_(session), timeout_(options.append_timeout), cache_(options.recent_bytes) {}

Status Log::check(const protocol::ReplicaState& found) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (!may_shrink_ && found.last_index() < range_.last) {
    return corrupt("The storage host acknowledged entries up to " + std::to_string(range_.last) +
                   ", but its log ends at " + std::to_string(found.last_index()));
  }
  found_.first = found.first_index();
  found_.last = found.last_index();
  found_last_term_ = found.last_term();
  return Status();
}

void Log::know(const LeftStorage& left) {
  std::lock_guard<std::mutex> lock(mutex_);
  range_.first = left.first_index;
  range_.last = left.last_index;
  for (const auto& start : left.terms) terms_.add(start.first, start.second);
  is_known_ = true;
}

Status Log::open(const WaitLimit& limit) {
  std::lock_guard<std::mutex> one(changing_);
  if (!is_known_) return adopt(limit);
  std::lock_guard<std::mutex> lock(mutex_);
  if (found_.last == range_.last && found_.first == range_.first) return Status();
  return corrupt("This process handed over the entries " + text_of(range_.first, range_.last) +
                 ", but the storage host has " +
                 text_of(found_.first, found_.last));
}

Status Log::adopt(const WaitLimit& limit) {
  Range found;
  int64_t last_term;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    found = found_;
    last_term = found_last_term_;
  }
  TermTable terms;
  const Status status =
      find_terms(EntryReader(session_, limit), found.first, found.last, last_term, &terms);
  if (!status.ok()) return status;
  std::lock_guard<std::mutex> lock(mutex_);
  range_ = found;
  terms_ = std::move(terms);
  cache_.clear();
  may_shrink_ = is_uncertain_ = false;
  return Status();
}

int64_t Log::first_index() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return range_.first;
}

int64_t Log::last_index() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return range_.last;
}

int64_t Log::term(int64_t index) const {
  std::lock_guard<std::mutex> lock(mutex_);
  return range_.holds(index) ? terms_.at(index) : 0;
}

Status Log::find(int64_t index, Block* block) const {
  const Status failure = session_->failure();
  if (!failure.ok()) return failure;
  std::lock_guard<std::mutex> lock(mutex_);
  if (!range_.holds(index)) return out_of_range(index, range_.first, range_.last);
  *block = cache_.find(index);
  return Status();
}

Status Log::entry(int64_t index, Entry* entry) {
  Block block;
  Status status = find(index, &block);
  if (!status.ok()) return status;
  if (block == nullptr) {
    int64_t last;
    uint64_t changes;
    {
      std::lock_guard<std::mutex> lock(mutex_);
      last = std::min(index + kReadAhead - 1, std::max(index, range_.last));
      changes = cache_.changes();
    }
    status = EntryReader(session_, session_->limit()).some(index, last, &block);
    if (!status.ok()) return status;
    std::lock_guard<std::mutex> lock(mutex_);
    cache_.read(block, changes);
  }
  *entry = block->at(index);
  return Status();
}

bool Log::cached_entry(int64_t index, Entry* entry) const {
  Block block;
  if (!find(index, &block).ok() || block == nullptr) return false;
  *entry = block->at(index);
  return true;
}

Status Log::read(int64_t first, int64_t last, const EntryVisitor& visit) {
  int64_t next = first;
  bool is_enough = false;
  const auto take = [&](const Block& block) {
    for (; next <= std::min(last, block->last()) && !is_enough; ++next) {
      is_enough = !visit(block->at(next));
    }
    return !is_enough;
  };
  while (next <= last && !is_enough) {
    Block block;
    Status status = find(next, &block);
    if (status.ok() && block == nullptr) {
      int64_t until;
      {
        std::lock_guard<std::mutex> lock(mutex_);
        until = std::max(next, std::min(last, cache_.recent_first(last + 1) - 1));
      }
      status = EntryReader(session_, session_->limit()).all(next, until, take);
    } else if (status.ok()) {
      take(block);
    }
    if (!status.ok()) return status;
  }
  return Status();
}

Status Log::read_configurations(const EntryVisitor& visit) const {
  Range range;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    range = range_;
  }
  if (range.last < range.first) return session_->failure();
  return EntryReader(session_, session_->limit()).configurations(range.first, range.last, visit);
}

Status Log::change(protocol::WriteRequest* request, bool shrinks,
                   const std::function<void()>& applied) {
  const WaitLimit limit = session_->limit(timeout_);
  bool is_uncertain;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    is_uncertain = is_uncertain_;
  }
  if (is_uncertain) {
    const Answer resumed = session_->resume(session_->epoch(), limit);
    if (!resumed.ok()) return resumed.status;
    const Status adopted = adopt(limit);
    if (!adopted.ok()) return adopted;
  }
  {
    std::lock_guard<std::mutex> lock(mutex_);
    may_shrink_ = shrinks;
  }
  const Answer answer = session_->write(request, limit);
  std::lock_guard<std::mutex> lock(mutex_);
  is_uncertain_ = answer.is_uncertain();
  if (!is_uncertain_) may_shrink_ = false;
  if (answer.ok()) applied();
  return answer.status;
}

Status Log::check_size(int64_t first, size_t bytes) const {
  const uint64_t most = session_->max_write_bytes();
  if (bytes <= most) return Status();
  return failed("limit.exceeded",
                "Cannot append entry " + std::to_string(first) + ", because it has " +
                    std::to_string(bytes) + " bytes with its header and the limit is " +
                    std::to_string(most),
                "Give the state machine smaller commands.");
}

Status Log::append(int64_t first, std::string canonical, bool replaces) {
  std::lock_guard<std::mutex> one(changing_);
  protocol::WriteRequest request;
  protocol::Mutation& mutation = *request.mutable_mutation();
  if (replaces) mutation.set_last_kept(first - 1);
  mutation.mutable_entries()->set_after(first - 1);
  *mutation.mutable_entries()->mutable_canonical() = std::move(canonical);
  return change(&request, replaces, [&] {
    appended(EntryBlock::parse(first, std::move(*mutation.mutable_entries()->mutable_canonical())),
             replaces);
  });
}

void Log::appended(Block block, bool replaces) {
  // The host moves a log that ends below the latest snapshot to its end.
  if (block->first() > range_.last + 1) begin_at(block->first());
  if (replaces) {
    terms_.keep_to(block->first() - 1);
    cache_.keep_to(block->first() - 1);
    range_.last = block->first() - 1;
  }
  for (int64_t i = range_.last + 1; i <= block->last(); ++i) terms_.add(i, block->term(i));
  const bool is_new = block->first() == range_.last + 1;
  range_.last = std::max(range_.last, block->last());
  if (is_new) cache_.appended(std::move(block));
}

void Log::begin_at(int64_t next_index) {
  range_.first = next_index;
  range_.last = next_index - 1;
  terms_.clear();
  cache_.clear();
}

Status Log::truncate_prefix(int64_t first_kept) {
  std::lock_guard<std::mutex> one(changing_);
  protocol::WriteRequest request;
  request.mutable_mutation()->set_first_kept(first_kept);
  return change(&request, false, [&] {
    if (first_kept <= range_.first) return;
    if (first_kept > range_.last) return begin_at(first_kept);
    range_.first = first_kept;
    terms_.keep_from(first_kept);
    cache_.keep_from(first_kept);
  });
}

Status Log::truncate_suffix(int64_t last_kept) {
  std::lock_guard<std::mutex> one(changing_);
  protocol::WriteRequest request;
  request.mutable_mutation()->set_last_kept(last_kept);
  return change(&request, true, [&] {
    if (last_kept >= range_.last) return;
    range_.last = last_kept;
    terms_.keep_to(last_kept);
    cache_.keep_to(last_kept);
  });
}

Status Log::reset(int64_t next_index) {
  std::lock_guard<std::mutex> one(changing_);
  protocol::WriteRequest request;
  request.mutable_mutation()->set_reset(next_index);
  return change(&request, true, [&] { begin_at(next_index); });
}

}  // namespace quorumshift
