#include "manifest.h"

#include <algorithm>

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

  // Skips a new table's size, its first and last key, their sequence numbers, and its properties.
  void skip_table_details(uint64_t tag) {
    number();
    skip_string();
    skip_string();
    number();
    number();
    if (tag != kNewTable4) return;
    while (!is_at_end() && number() != kEndOfProperties) skip_string();
  }

 private:
  const std::string& bytes_;
  size_t at_ = 0;
};

}  // namespace

void Manifest::apply(const std::string& edit) {
  for (Fields fields(edit); !fields.is_at_end();) {
    const uint64_t tag = fields.number();
    switch (tag) {
      case kLogNumber:
        first_log_ = fields.number();
        break;
      case kDeletedTable:
        tables_.erase(fields.table_number());
        break;
      case kNewTable2:
      case kNewTable4:
        tables_.insert(fields.table_number());
        fields.skip_table_details(tag);
        break;
      case kNextFile:
      case kLastSequence:
      case kPreviousLog:
      case kOldestLogToKeep:
      case kLastColumnFamily:
        fields.number();
        break;
      default:
        if (tag != kComparator && (tag & kOptionalBit) == 0) return;
        fields.skip_string();
    }
  }
}

Status Manifest::require_tables(const std::string& database) const {
  for (const uint64_t number : tables_) {
    std::string name = std::to_string(number);
    if (name.size() < kNameDigits) name.insert(0, kNameDigits - name.size(), '0');
    const std::string path = database + "/" + name + ".sst";
    if (is_missing(path))
      return damaged(path, "this table is missing, although the MANIFEST lists it");
  }
  return Status();
}

}  // namespace quorumshift
