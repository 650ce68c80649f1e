#include "quorumshift/rocksdb_store.h"

#include <fcntl.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <set>
#include <shared_mutex>

#include "chunks.h"
#include "errors.h"
#include "files.h"
#include "path_lock.h"
#include "records.h"
#include "term_table.h"
#include "write_buffers.h"

namespace quorumshift {
namespace {

using Lock = std::lock_guard<std::mutex>;
using Reading = std::shared_lock<std::shared_timed_mutex>;
using Removing = std::lock_guard<std::shared_timed_mutex>;
using Block = std::shared_ptr<const EntryBlock>;

const char kFormatName[] = "quorumshift-rocksdb/";
constexpr int kFormatVersion = 7;
// One for each follower that lags, and one for the state machine.
constexpr size_t kCachedBlocks = 4;
// The vote file's name contains the prefix.
constexpr size_t kMaxPrefixBytes = 100;
// The family's limit.
constexpr size_t kMaxPayloadBytes = 1 << 30;

Status refusal(const char* code, const std::string& message) {
  return failed(code, message, "Correct the program that calls the store.");
}

Status unconverted(const std::string& path) {
  return failed(kNeedsHost, "The storage host has not converted " + path + " yet",
                "Start the storage host.");
}

std::string vote_file_name(const std::string& prefix) {
  const char* const hex = "0123456789abcdef";
  std::string name = prefix.empty() ? "quorumshift-vote" : "quorumshift-vote-";
  for (const unsigned char byte : prefix) name += {hex[byte >> 4], hex[byte & 15]};
  return name;
}

// Whether `after` has the term and vote of `before`, or later ones (LOG-6).
bool can_follow(const MetaRecord& before, const MetaRecord& after) {
  if (after.term != before.term) return after.term > before.term;
  return before.voted_for.empty() || before.voted_for == after.voted_for;
}

std::string vote_text(const MetaRecord& meta) {
  return "term " + std::to_string(meta.term) + " and vote " +
         (meta.voted_for.empty() ? "none" : meta.voted_for);
}

// Closes the stores at exit, before the static objects that RocksDB made for the first of them.
class OpenStores {
 public:
  static void note(RocksDbStore* store, bool is_open) {
    static OpenStores* const all = new OpenStores;
    const Lock lock(all->mutex_);
    all->stores_.erase(store);
    if (!is_open) return;
    all->stores_.insert(store);
    static const int is_registered = std::atexit([] {
      const Lock exiting(all->mutex_);
      for (RocksDbStore* open : all->stores_) open->close();
    });
    static_cast<void>(is_registered);
  }

 private:
  std::mutex mutex_;
  std::set<RocksDbStore*> stores_;
};

// The counterpart of storage/engines/chunk-engine.ts.
class OpenedStore final : public RocksDbStore {
 public:
  explicit OpenedStore(const Options& options)
      : directory_(options.directory),
        records_(options.key_prefix + "R"),
        vote_file_(directory_ + "/db/" + vote_file_name(options.key_prefix)),
        database_(directory_ + "/db"),
        chunks_(&database_, options.key_prefix) {}

  ~OpenedStore() override {
    close();
    OpenStores::note(this, false);
  }

  Status load(const Options& options) {
    Status status;
    if (!options.is_locked) status = lock_path(directory_, O_RDONLY | O_DIRECTORY, &lock_);
    VoteFile vote;
    if (status.ok()) status = database_.open([&] { return load_state(&vote); });
    // The state to serve is the one that the writer has recovered.
    if (status.ok()) status = load_state(&vote);
    if (status.ok()) status = load_terms(options.known);
    if (status.ok() && range_.write < vote.write) status = write_meta(vote);
    if (status.ok()) status = acknowledge();
    return fail_on(status);
  }

  void close() override {
    const Lock one(changing_);
    const Removing removing(rows_);
    // If this fails, the next opening finds what it finds after a kill.
    if (failure_.ok()) acknowledge();
    fail_on(closed());
    database_.close();
    lock_ = FileDescriptor();
  }

  Status failure() const override {
    const Lock lock(mutex_);
    return failure_;
  }

  Status flush() override {
    const Reading reading(rows_);
    const Status status = failure();
    return status.ok() ? database_.flush() : status;
  }

  std::string snapshots() const override { return directory_ + "/snapshots"; }
  int64_t first_index() const override { return range().first; }
  int64_t last_index() const override { return range().last; }

  int64_t term(int64_t index) const override {
    const Lock lock(mutex_);
    return index < range_.first || index > range_.last ? 0 : terms_.at(index);
  }

  Status entry(int64_t index, Entry* entry) override {
    const Reading reading(rows_);
    if (!database_.is_open()) return closed();
    const RangeRecord now = range();
    if (index < now.first || index > now.last) return out_of_range(index, now.first, now.last);
    Block block = cached(index);
    if (block == nullptr) {
      const Status status = read(index, now.last, &block);
      if (!status.ok()) return status;
      const Lock lock(mutex_);
      cache_.push_front(block);
      if (cache_.size() > kCachedBlocks) cache_.pop_back();
    }
    *entry = block->at(index);
    // Readers move forward, so an idle group keeps no block.
    if (index == block->last()) evict(block);
    return Status();
  }

  Status read_configurations(const EntryVisitor& visit) override {
    const RangeRecord now = range();
    Entry found;
    for (int64_t index = now.first; index <= now.last; ++index) {
      const Status status = entry(index, &found);
      if (!status.ok()) return status;
      if (found.type == EntryType::kConfiguration && !visit(found)) break;
    }
    return Status();
  }

  Status append(EntryBatch batch) override {
    const Lock one(changing_);
    if (!failure_.ok() || batch.empty()) return failure_;
    const Block block = EntryBlock::parse(batch.first_index(), take_entries(&batch));
    Status status = check(*block);
    if (!status.ok()) return status;
    const RangeRecord next{range_.first, block->last(), range_.write + 1};
    DatabaseWrite write;
    if (chunks_.put(*block, next.last, next.write, &write)) {
      write.put(records_ + "range", encode_record(next));
    }
    status = fail_on(database_.write(write));
    if (!status.ok()) return status;
    const Lock lock(mutex_);
    for (int64_t at = block->first(); at <= next.last; ++at) terms_.add(at, block->term(at));
    range_ = next;
    return status;
  }

  Status truncate_prefix(int64_t first_kept) override {
    const Lock one(changing_);
    if (!failure_.ok() || first_kept <= range_.first) return failure_;
    if (first_kept > range_.last) return clear(first_kept);
    Block kept;
    const Status status = read(first_kept, first_kept, &kept);
    return status.ok() ? remove_before(kept->first(), first_kept, range_.last) : status;
  }

  Status truncate_suffix(int64_t last_kept) override {
    const Lock one(changing_);
    if (!failure_.ok() || last_kept >= range_.last) return failure_;
    if (last_kept == range_.first - 1) return clear(range_.first);
    if (last_kept < range_.first) {
      return refusal("log.truncate-below-first", "Cannot end the log at " +
                                                     std::to_string(last_kept) + ": it begins at " +
                                                     std::to_string(range_.first));
    }
    Block kept;
    const Status status = read(last_kept, last_kept, &kept);
    if (!status.ok()) return status;
    DatabaseWrite write;
    write.remove(chunks_.keys(last_kept + 1, range_.last + 1));
    if (kept->last() > last_kept) chunks_.put(*kept, last_kept, 0, &write);
    return shrink(&write, range_.first, last_kept);
  }

  Status reset(int64_t next_index) override {
    const Lock one(changing_);
    return failure_.ok() ? clear(next_index) : failure_;
  }

  Store::Metadata metadata() const override {
    const Lock lock(mutex_);
    return {meta_.term, meta_.voted_for, {}};
  }

  Status save_vote(int64_t term, const std::string& voted_for) override {
    const Lock one(changing_);
    if (!failure_.ok() || (term == meta_.term && voted_for == meta_.voted_for)) return failure_;
    const std::string stored = "term " + std::to_string(meta_.term);
    if (term < meta_.term) {
      return refusal("meta.term-falls",
                     "Cannot save term " + std::to_string(term) + " after " + stored);
    }
    if (term == meta_.term && !meta_.voted_for.empty()) {
      return refusal("meta.vote-changes", "The vote of " + stored + " is for " + meta_.voted_for);
    }
    const VoteFile vote{{term, voted_for, meta_.auxiliary}, range_.write + 1, range_.write};
    const Status status = save(vote);
    return status.ok() ? write_meta(vote) : status;
  }

 private:
  // Reads the records and the vote file, and compares them. It writes nothing.
  Status load_state(VoteFile* vote) {
    meta_ = {};
    *vote = {};
    Status status = require_format();
    if (status.ok()) status = load_record("meta", &meta_);
    if (status.ok()) status = load_range();
    return status.ok() ? load_vote(vote) : status;
  }

  Status require_format() const {
    std::string format, snapshot;
    Status status = database_.get(records_ + "format", &format);
    // The conversion removes this record last.
    if (status.ok()) status = database_.get(records_ + "snapshot", &snapshot);
    if (!status.ok() || (format == formats()[0] && snapshot.empty())) return status;
    if (format.rfind(kFormatName, 0) != 0)
      return damaged(database_.path(), "it names no known format");
    const bool is_newer = std::atoi(&format[sizeof kFormatName - 1]) > kFormatVersion;
    return is_newer ? newer_format(database_.path(), format) : unconverted(directory_);
  }

  template <typename Record>
  Status load_record(const std::string& name, Record* record) const {
    std::string text;
    const Status status = database_.get(records_ + name, &text);
    if (!status.ok() || parse_record(text, record)) return status;
    return damaged(database_.path(), "its record \"" + name + "\" cannot be read");
  }

  // The record, and the appends since.
  Status load_range() {
    Chunks::Run last;
    Status status = load_record("range", &range_);
    if (status.ok()) status = chunks_.read(kEndOfIndexes, kEndOfIndexes, &last);
    if (!status.ok() || last.entries == nullptr || last.entries->first() <= range_.last)
      return status;
    if (last.write <= range_.write)
      return damaged(database_.path(), "its last chunk is out of date");
    range_.last = last.entries->last();
    range_.write = last.write;
    return status;
  }

  Status load_terms(const LeftStorage* known) {
    Status status;
    Block block;
    const auto term_of = [&](int64_t index) -> int64_t {
      if (status.ok() && !(block && block->holds(index))) status = read(index, index, &block);
      return status.ok() ? block->term(index) : 0;
    };
    const bool is_known =
        known != nullptr && known->first_index == range_.first &&
        known->last_index == range_.last &&
        (range_.last < range_.first || known->term_at(range_.last) == term_of(range_.last));
    const LeftStorage log = is_known ? *known : LeftStorage::of(range_.first, range_.last, term_of);
    for (const auto& start : log.terms) terms_.add(start.first, start.second);
    return status;
  }

  // The rules of storage/engines/vote-file.ts.
  Status load_vote(VoteFile* vote) {
    if (is_missing(vote_file_)) return Status();
    std::string text;
    const Status status = read_file(vote_file_, &text);
    if (!status.ok()) return status;
    if (!parse_record(text, vote)) return damaged(vote_file_, "it does not match its checksum");
    acknowledged_ = vote->acknowledged;
    if (range_.write < acknowledged_) {
      return damaged(database_.path(), "it ends at write " + std::to_string(range_.write) +
                                           ", but write " + std::to_string(acknowledged_) +
                                           " was acknowledged");
    }
    if (range_.write < vote->write || can_follow(vote->meta, meta_)) return status;
    return damaged(database_.path(), "it has " + vote_text(meta_) + ", but " +
                                         vote_text(vote->meta) + " were acknowledged");
  }

  Status acknowledge() {
    return acknowledged_ == range_.write ? Status() : save({meta_, range_.write, range_.write});
  }

  Status save(const VoteFile& vote) {
    acknowledged_ = vote.acknowledged;
    return fail_on(replace_file(vote_file_, encode_record(vote)));
  }

  Status write_meta(const VoteFile& vote) {
    DatabaseWrite write;
    write.put(records_ + "meta", encode_record(vote.meta));
    write.put(records_ + "range",
              encode_record(RangeRecord{range_.first, range_.last, vote.write}));
    const Status status = fail_on(database_.write(write));
    if (!status.ok()) return status;
    const Lock lock(mutex_);
    meta_ = vote.meta;
    range_.write = vote.write;
    return status;
  }

  Status check(const EntryBlock& block) const {
    const auto cannot = [](const char* code, int64_t index, const std::string& reason) {
      return refusal(code, "Cannot append entry " + std::to_string(index) + ": " + reason);
    };
    if (block.first() != range_.last + 1) {
      return cannot("log.gap", block.first(), "the log ends at " + std::to_string(range_.last));
    }
    for (int64_t at = block.first(), before = term(range_.last); at <= block.last(); ++at) {
      const Entry entry = block.at(at);
      if (entry.term < before) return cannot("log.term-falls", at, "it follows a higher term");
      if (entry.size > kMaxPayloadBytes) return cannot("limit.exceeded", at, "it exceeds 1 GiB");
      if (entry.type < EntryType::kNoOp || entry.type > EntryType::kConfiguration) {
        return cannot("log.invalid-batch", at, "its type is unknown");
      }
      before = entry.term;
    }
    return Status();
  }

  Status clear(int64_t next_index) {
    if (next_index < 0 || next_index == kEndOfIndexes) {
      return refusal("limit.exceeded", "A log cannot begin at " + std::to_string(next_index));
    }
    return remove_before(range_.last + 1, next_index, next_index - 1);
  }

  // Removes the chunks that begin before `end`, which leaves the entries first..last.
  Status remove_before(int64_t end, int64_t first, int64_t last) {
    DatabaseWrite write;
    write.remove(chunks_.keys(removed_before_, end));
    const Status status = shrink(&write, first, last);
    if (!status.ok()) return status;
    // A reset may go back.
    removed_before_ = std::min(end, first);
    database_.reclaim(chunks_.keys(0, end), chunks_.keys(end, kEndOfIndexes));
    return status;
  }

  Status shrink(DatabaseWrite* write, int64_t first, int64_t last) {
    const Removing removing(rows_);
    const RangeRecord next{first, last, range_.write + 1};
    write->put(records_ + "range", encode_record(next));
    const Status status = fail_on(database_.write(*write));
    if (!status.ok()) return status;
    const Lock lock(mutex_);
    range_ = next;
    cache_.clear();
    if (last < first) terms_.clear();
    terms_.keep_from(first);
    terms_.keep_to(last);
    return status;
  }

  Status read(int64_t index, int64_t last, Block* block) const {
    Chunks::Run run;
    const Status status = chunks_.read(index, last, &run);
    *block = run.entries;
    if (!status.ok() || (run.entries && run.entries->holds(index))) return status;
    return damaged(database_.path(), "entry " + std::to_string(index) + " is missing");
  }

  Block cached(int64_t index) const {
    const Lock lock(mutex_);
    for (const Block& block : cache_) {
      if (block->holds(index)) return block;
    }
    return nullptr;
  }

  void evict(const Block& block) {
    const Lock lock(mutex_);
    cache_.erase(std::remove(cache_.begin(), cache_.end(), block), cache_.end());
  }

  RangeRecord range() const {
    const Lock lock(mutex_);
    return range_;
  }

  // The outcome of a failed write is unknown, so nothing may follow it (LOG-8).
  Status fail_on(Status status) {
    if (status.ok()) return status;
    const Lock lock(mutex_);
    return failure_ = status;
  }

  const std::string directory_, records_, vote_file_;
  FileDescriptor lock_;
  Database database_;
  const Chunks chunks_;
  // The three locks are taken in this order. The first serializes changes.
  std::mutex changing_;
  // No chunk begins before this index. Removals that overlap make RocksDB's reads quadratic.
  int64_t removed_before_ = 0;
  // What the vote file states.
  uint64_t acknowledged_ = 0;
  // Keeps reads apart from removals and from closing.
  std::shared_timed_mutex rows_;
  // Guards the members below, and is never held during I/O.
  mutable std::mutex mutex_;
  RangeRecord range_;
  MetaRecord meta_;
  TermTable terms_;
  std::deque<Block> cache_;
  Status failure_;
};

}  // namespace

std::vector<std::string> RocksDbStore::formats() {
  return {kFormatName + std::to_string(kFormatVersion)};
}

Status RocksDbStore::open(const Options& options, std::shared_ptr<RocksDbStore>* store) {
  if (options.key_prefix.size() > kMaxPrefixBytes) {
    return invalid_argument("A key prefix may have at most 100 bytes");
  }
  const auto opened = std::make_shared<OpenedStore>(options);
  const Status status = opened->load(options);
  if (!status.ok()) return status;
  OpenStores::note(opened.get(), true);
  *store = opened;
  return status;
}

Status RocksDbStore::create(const std::string& directory) {
  // The empty state of storage/engines/engine-family.ts.
  const VoteFile vote{{1, "", {}}, 1, 1};
  DatabaseWrite write;
  write.put("Rformat", formats()[0]);
  write.put("Rmeta", encode_record(vote.meta));
  write.put("Rrange", encode_record(RangeRecord{1, 0, vote.write}));
  Database database(directory + "/db");
  Status status = database.create();
  if (status.ok()) status = database.write(write);
  if (status.ok()) status = make_directories(directory + "/snapshots");
  if (!status.ok()) return status;
  return replace_file(database.path() + "/" + vote_file_name(""), encode_record(vote));
}

void RocksDbStore::set_write_buffer_budget(uint64_t bytes) {
  WriteBuffers::of_process().set_budget(bytes);
}

std::string RocksDbStore::take_entries(EntryBatch* batch) {
  std::string entries = std::move(batch->parts_[0].canonical);
  for (size_t i = 1; i < batch->parts_.size(); ++i) entries += batch->parts_[i].canonical;
  return entries;
}

}  // namespace quorumshift
