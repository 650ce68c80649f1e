// The records of storage/engines/engine-records.ts, and the file of vote-file.ts. They are JSON
// with a checksum, and the order of their members is part of the format. Each parser returns false
// for anything else.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_RECORDS_H_
#define QUORUMSHIFT_SRC_ROCKSDB_RECORDS_H_

#include <cstdint>
#include <string>
#include <vector>

namespace quorumshift {

struct RangeRecord {
  int64_t first = 1, last = 0;
  // The number of the database's last write.
  uint64_t write = 0;
};

struct MetaRecord {
  int64_t term = 0;
  std::string voted_for;
  // Keys and values in turn, as JSON.
  std::vector<std::string> auxiliary;
};

struct VoteFile {
  MetaRecord meta;
  uint64_t write = 0, acknowledged = 0;
};

std::string encode_record(const RangeRecord& range);
std::string encode_record(const MetaRecord& meta);
std::string encode_record(const VoteFile& vote);

bool parse_record(const std::string& text, RangeRecord* range);
bool parse_record(const std::string& text, MetaRecord* meta);
bool parse_record(const std::string& text, VoteFile* vote);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_RECORDS_H_
