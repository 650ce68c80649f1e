#include "manifest.h"

#include <algorithm>
#include <cstdlib>

#include "files.h"

namespace quorumshift {
namespace {

// The tags of an edit's fields (db/version_edit.h).
enum Tag {
  kComparator = 1,
  kLogNumber = 2,
  kNextFile = 3,
  kLastSequence = 4,
  kDeletedTable = 6,
  kPreviousLog = 9,
  kOldestLogToKeep = 10,
  kNewTable2 = 100,
  kNewTable4 = 103,
  kLastColumnFamily = 203,
};
// A tag with this bit is followed by a string that may be ignored.
constexpr uint64_t kOptionalBit = 1 << 13;
// Ends the named properties of a kNewTable4.
constexpr uint64_t kEndOfProperties = 1;
constexpr size_t kNameDigits = 6;

class Fields {
 public:
  explicit Fields(const std::string& bytes) : bytes_(bytes) {}

  bool is_at_end() const { return at_ >= bytes_.size(); }

  // Reads a varint. It counts as 0 if its end is missing or zeroed.
  uint64_t number() {
    uint64_t value = 0;
    for (int shift = 0; !is_at_end() && shift < 64; shift += 7) {
      const char byte = bytes_[at_++];
      value |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if ((byte & 0x80) == 0) return byte == 0 ? 0 : value;
    }
    return 0;
  }

  // Reads a table's level and number, and returns the number.
  uint64_t table_number() {
    number();
    return number();
  }

  void skip_string() {
    const uint64_t length = number();
    at_ += std::min<uint64_t>(length, bytes_.size());
  }

  // Reads a new table's size, its first and last key, its lowest and highest sequence number, and
  // its properties. Returns the highest sequence number.
  uint64_t table_sequence(uint64_t tag) {
    number();
    skip_string();
    skip_string();
    number();
    const uint64_t highest = number();
    while (tag == kNewTable4 && !is_at_end() && number() != kEndOfProperties) skip_string();
    return highest;
  }

 private:
  const std::string& bytes_;
  size_t at_ = 0;
};

std::string table_path(const std::string& database, uint64_t number) {
  std::string name = std::to_string(number);
  if (name.size() < kNameDigits) name.insert(0, kNameDigits - name.size(), '0');
  return database + "/" + name + ".sst";
}

}  // namespace

void Manifest::apply(const std::string& edit) {
  const uint64_t before = table_sequence_;
  auto numbers = apply_tables(edit);
  // Only the edits of the initial state do not name the next file.
  const bool is_change = numbers.count(kNextFile) > 0, names_log = numbers.count(kLogNumber) > 0;
  const bool is_flush = is_change && names_log, is_first = !has_initial_sequence_ && !has_changes_;
  if (names_log) first_log_ = numbers[kLogNumber];
  if (!is_change && numbers.count(kLastSequence) > 0) has_initial_sequence_ = true;
  if (is_change) has_changes_ = true;
  if (is_flush) has_flush_ = true;
  // If no table shows how far a flush went, the stated number is the only bound.
  const bool lacks_table = is_flush && table_sequence_ == before;
  if (is_first || lacks_table) stated_sequence_ = numbers[kLastSequence];
}

std::map<uint64_t, uint64_t> Manifest::apply_tables(const std::string& edit) {
  std::map<uint64_t, uint64_t> numbers;
  for (Fields fields(edit); !fields.is_at_end();) {
    const uint64_t tag = fields.number();
    switch (tag) {
      case kDeletedTable:
        tables_.erase(fields.table_number());
        break;
      case kNewTable2:
      case kNewTable4:
        tables_.insert(fields.table_number());
        table_sequence_ = std::max(table_sequence_, fields.table_sequence(tag));
        break;
      case kLogNumber:
      case kNextFile:
      case kLastSequence:
      case kPreviousLog:
      case kOldestLogToKeep:
      case kLastColumnFamily:
        numbers[tag] = fields.number();
        break;
      default:
        if (tag != kComparator && (tag & kOptionalBit) == 0) return numbers;
        fields.skip_string();
    }
  }
  return numbers;
}

bool Manifest::lacks_opening_flush(const std::string& path, uint64_t oldest_log) const {
  const uint64_t number = std::strtoull(&path[path.rfind('-') + 1], nullptr, 10);
  if (!is_exact() || has_flush_ || oldest_log != number - 1) return false;
  return !is_missing(table_path(parent_of(path), number - 2)) && tables_.count(number - 2) == 0;
}

Status Manifest::require_tables(const std::string& database) const {
  for (const uint64_t number : tables_) {
    const std::string path = table_path(database, number);
    if (is_missing(path))
      return damaged(path, "this table is missing, although the MANIFEST lists it");
  }
  return Status();
}

}  // namespace quorumshift
