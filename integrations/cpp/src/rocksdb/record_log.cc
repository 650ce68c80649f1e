#include "record_log.h"

#include <dirent.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>

#include "crc32c.h"
#include "errors.h"
#include "files.h"
#include "manifest.h"

namespace quorumshift {
namespace {

constexpr size_t kBlockBytes = 32 << 10, kHeaderBytes = 7, kTypeAt = 6;
// The longest header that RocksDB leaves room for at the end of a block.
constexpr size_t kTrailerBytes = 11;
// A recovery writes an empty batch to a new log before it retires a torn one, and may fail between.
constexpr size_t kEmptyBatchBytes = 12;
constexpr size_t kNowhere = std::string::npos;

enum RecordType { kWhole = 1, kFirst = 2, kLast = 4, kTimestamps = 10, kPreviousLog = 130 };

Status damaged_at(const std::string& path, size_t offset) {
  return damaged(path, "the record at " + std::to_string(offset) + " had been acknowledged");
}

// Follows the sequence numbers through the live logs, as storage/families/rocksdb/lost-writes.ts.
struct WriteSequence {
  uint64_t next;
  bool has_writes = false, has_gap = false;

  void add(const std::string& batch) {
    if (batch.size() <= kEmptyBatchBytes) return;
    const uint64_t first = little_endian(&batch[0], 8);
    has_writes = true;
    if (first > next) has_gap = true;
    next = std::max<uint64_t>(next, first + little_endian(&batch[8], 4));
  }
};

// A log is about as large as a write buffer, so it is read at once.
class LogWalk {
 public:
  using Visitor = std::function<void(const std::string& record)>;

  // @param seen receives the first `head_bytes` of each intact record
  LogWalk(std::string path, size_t head_bytes, Visitor seen)
      : path_(std::move(path)), head_bytes_(head_bytes), seen_(std::move(seen)) {}

  Status run() {
    Status status = read_file(path_, &bytes_);
    for (size_t at = 0; status.ok() && at < bytes_.size(); at += kBlockBytes) status = block(at);
    tear(open_at_);
    return status;
  }

  // The first log according to a torn last edit; 0 without one, or if too little of it is left.
  uint64_t torn_first_log() const {
    Manifest torn;
    if (torn_at != kNowhere && torn_at + kHeaderBytes <= bytes_.size())
      torn.apply(bytes_.substr(torn_at + kHeaderBytes, size(torn_at) - kHeaderBytes));
    return torn.first_log();
  }

  // Fails if a different, intact record follows the damaged one.
  Status require_no_hole() const { return has_hole_ ? damaged_at(path_, failed_at) : Status(); }

  // Where its intact records end, if a damaged record has its full length.
  size_t garbled_at() const { return is_garbled_ ? std::min(open_at_, torn_at) : kNowhere; }

  std::string tail(size_t at) const { return bytes_.substr(at); }

  // Whether it has an intact record, other than an empty batch.
  bool has_records = false;
  size_t torn_at = kNowhere;
  // Where the last write begins, if it is damaged and one intact record follows.
  size_t failed_at = kNowhere;
  // Where the last write begins, if a power loss has left zeros in place of its end.
  size_t unfinished_at = kNowhere;

 private:
  Status block(size_t at) {
    const size_t full = at + kBlockBytes;
    end_ = std::min(full, bytes_.size());
    while (end_ - at >= kHeaderBytes) {
      if (is_record(at)) {
        const Status status = take(at);
        if (!status.ok()) return status;
        at += size(at);
        continue;
      }
      if (std::all_of(&bytes_[at], &bytes_[end_], [](char byte) { return byte == 0; })) break;
      if (has_flipped_bit(at)) return damaged_at(path_, at);
      if (torn_at == kNowhere && ends_file_in_zeros(at)) unfinished_at = std::min(open_at_, at);
      tear(at);
      if (at + size(at) <= end_) is_garbled_ = true;
      // Its length may be the damaged part, so the next record can begin anywhere.
      for (++at; end_ - at >= kHeaderBytes && !is_record(at);) ++at;
    }
    if (at < end_ && !(end_ == full && full - at < kTrailerBytes)) tear(at);
    return Status();
  }

  Status take(size_t at) {
    const int kind = type(at);
    if (kind == kTimestamps || kind == kPreviousLog) return Status();
    if (kind > kLast) return newer_format(path_, "a compressed or recycled log");
    const bool begins = kind == kWhole || kind == kFirst;
    if (begins) tear(open_at_);
    // Other fragments of the damaged record itself may have reached the disk.
    if (torn_at != kNowhere) return begins ? take_repetition(at) : Status();
    if (begins) open_at_ = at;
    if (open_at_ == kNowhere) return damaged_at(path_, at);
    const size_t wanted = std::min(size(at) - kHeaderBytes, head_bytes_ - head_.size());
    head_.append(bytes_, at + kHeaderBytes, wanted);
    if (kind != kWhole && kind != kLast) return Status();
    seen_(head_);
    head_.clear();
    if (kind != kWhole || size(at) != kHeaderBytes + kEmptyBatchBytes) has_records = true;
    open_at_ = kNowhere;
    return Status();
  }

  // The same write may follow a torn one, repeated after a full disk. Another one leaves a hole.
  Status take_repetition(size_t at) {
    if (failed_at != kNowhere) return damaged_at(path_, torn_at);
    failed_at = std::min(open_at_, torn_at);
    const size_t compared = std::min(size(at), at - failed_at);
    has_hole_ = std::memcmp(&bytes_[failed_at], &bytes_[at], compared) != 0;
    return Status();
  }

  void tear(size_t at) {
    if (torn_at == kNowhere) torn_at = at;
  }

  int type(size_t at) const { return static_cast<unsigned char>(bytes_[at + kTypeAt]); }

  // With its header, which is longer in a recycled log.
  size_t size(size_t at) const {
    const bool is_recycled = type(at) > kLast && type(at) <= 2 * kLast;
    return (is_recycled ? kTrailerBytes : kHeaderBytes) + little_endian(&bytes_[at + 4], 2);
  }

  uint32_t checksum(size_t at) const { return crc32c(&bytes_[at + kTypeAt], size(at) - kTypeAt); }

  uint32_t stated_checksum(size_t at) const {
    const uint32_t rotated = static_cast<uint32_t>(little_endian(&bytes_[at], 4)) - 0xa282ead8u;
    return rotated >> 17 | rotated << 15;
  }

  bool is_record(size_t at) const {
    const bool is_known =
        (type(at) >= kWhole && type(at) <= kTimestamps) || type(at) == kPreviousLog;
    return is_known && at + size(at) <= end_ && checksum(at) == stated_checksum(at);
  }

  // Whether the damaged record at this offset is the file's last, and ends in zeros. If more zeros
  // followed it, they could have replaced acknowledged records.
  bool ends_file_in_zeros(size_t at) const {
    return at + size(at) == bytes_.size() && bytes_.back() == 0;
  }

  bool has_flipped_bit(size_t at) {
    for (size_t bit = 0; bit < 8 * kHeaderBytes; ++bit) {
      char& byte = bytes_[at + bit / 8];
      const char found = byte;
      byte = static_cast<char>(found ^ 1 << bit % 8);
      const bool is_repaired = is_record(at);
      byte = found;
      if (is_repaired) return true;
    }
    return at + size(at) <= end_ &&
           is_one_bit_apart(checksum(at), stated_checksum(at), size(at) - kTypeAt);
  }

  const std::string path_;
  const size_t head_bytes_;
  const Visitor seen_;
  std::string bytes_, head_;
  bool is_garbled_ = false, has_hole_ = false;
  // Of the current block.
  size_t end_ = 0;
  // Of the record whose fragments are being read.
  size_t open_at_ = kNowhere;
};

// The paths of the write-ahead logs, by their numbers.
Status list_logs(const std::string& database, std::map<uint64_t, std::string>* logs) {
  DIR* const directory = opendir(database.c_str());
  if (directory == nullptr) return io_failed("list", database, errno);
  errno = 0;
  for (; const dirent* entry = readdir(directory); errno = 0) {
    char* rest;
    const uint64_t number = std::strtoull(entry->d_name, &rest, 10);
    if (std::strcmp(rest, ".log") == 0) (*logs)[number] = database + "/" + entry->d_name;
  }
  const int error = errno;
  closedir(directory);
  return error == 0 ? Status() : io_failed("list", database, error);
}

// @param path of the MANIFEST
Status walk_logs(const std::string& path, const Manifest& manifest, uint64_t torn_first_log,
                 WriteSequence* sequence) {
  const std::string database = parent_of(path);
  const uint64_t first_log = manifest.first_log();
  std::map<uint64_t, std::string> logs;
  Status status = list_logs(database, &logs), torn;
  if (!status.ok()) return status;
  if (first_log > 0 && logs.empty()) {
    return damaged(database, "its write-ahead log (*.log) is missing");
  }
  // RocksDB deletes a log only after the edit that replaces it with a table is durable.
  const bool is_replaced =
      torn_first_log > first_log && logs.lower_bound(first_log) == logs.lower_bound(torn_first_log);
  if (is_replaced || (!logs.empty() && manifest.lacks_opening_flush(path, logs.begin()->first))) {
    return damaged(database, "the last edit of its MANIFEST is damaged, and had been acknowledged");
  }
  const auto add = [sequence](const std::string& batch) { sequence->add(batch); };
  for (auto log = logs.lower_bound(first_log); status.ok() && log != logs.end(); ++log) {
    LogWalk walk(log->second, kEmptyBatchBytes + 1, add);
    status = walk.run();
    if (status.ok()) status = walk.require_no_hole();
    if (walk.has_records && !torn.ok()) return torn;
    if (walk.torn_at != kNowhere && torn.ok()) torn = damaged_at(log->second, walk.torn_at);
  }
  if (!status.ok() || !sequence->has_gap) return status;
  return damaged(database,
                 "acknowledged writes were lost with the end of its MANIFEST, or with a *.log");
}

}  // namespace

Status require_intact_logs(const std::string& database, const std::function<Status()>& check) {
  std::string current;
  Status status = read_file(database + "/CURRENT", &current);
  if (!status.ok()) return status;
  const std::string path = database + "/" + current.substr(0, current.find('\n'));
  Manifest manifest;
  LogWalk walk(path, std::string::npos, [&](const std::string& edit) { manifest.apply(edit); });
  status = walk.run();
  WriteSequence sequence{manifest.flushed_sequence() + 1};
  if (status.ok()) status = walk_logs(path, manifest, walk.torn_first_log(), &sequence);
  const bool is_complete = manifest.is_exact() && sequence.has_writes;
  if (status.ok() && !is_complete) status = walk.require_no_hole();
  if (!status.ok()) return status;
  const size_t cut_at =
      std::min({walk.failed_at, walk.unfinished_at, is_complete ? walk.garbled_at() : kNowhere});
  if (cut_at == kNowhere) return check();
  // RocksDB would refuse a missing table too, but only after the edit is gone.
  status = manifest.require_tables(database);
  if (!status.ok()) return status;
  if (truncate(path.c_str(), static_cast<off_t>(cut_at)) != 0) {
    return io_failed("truncate", path, errno);
  }
  status = check();
  if (status.ok()) return make_durable(path);
  // If this fails, the next opening makes the same check on the same state.
  std::ofstream(path, std::ios::binary | std::ios::app) << walk.tail(cut_at);
  return status;
}

void sync_logs(const std::string& database) {
  std::map<uint64_t, std::string> logs;
  // If this fails too, the next opening may refuse the log after a power loss.
  list_logs(database, &logs);
  for (const auto& log : logs) make_durable(log.second);
}

}  // namespace quorumshift
