#include "segment_log.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace {

constexpr size_t kHeaderBytes = 24;

void require(bool is_so, const std::string& action) {
  if (!is_so) throw std::system_error(errno, std::generic_category(), action);
}

uint32_t crc32c(const std::string& bytes) {
  uint32_t crc = ~0u;
  for (const char byte : bytes) {
    crc ^= static_cast<unsigned char>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78u : 0);
  }
  return ~crc;
}

void put(uint64_t value, int bytes, std::string* to) {
  while (bytes-- > 0) to->push_back(static_cast<char>(value >> 8 * bytes));
}

std::string record_of(int64_t term, const std::string& payload) {
  std::string record;
  put(static_cast<uint64_t>(term), 8, &record);
  put(0x02010000, 4, &record);  // DATA, checksums by CRC-32C
  put(payload.size(), 4, &record);
  put(payload.empty() ? 0 : crc32c(payload), 4, &record);
  put(crc32c(record), 4, &record);
  return record + payload;
}

// A copy leaves such segments. 0 without one.
int64_t end_of_closed_segments(const std::string& directory) {
  glob_t found;
  if (glob((directory + "/log_0*_0*").c_str(), 0, nullptr, &found) != 0) return 0;
  const std::string last = found.gl_pathv[found.gl_pathc - 1];
  globfree(&found);
  return std::stoll(last.substr(last.rfind('_') + 1));
}

}  // namespace

void SegmentLog::open(const std::string& directory) {
  const std::string meta = directory + "/log_meta";
  if (access(meta.c_str(), F_OK) != 0) {
    const std::string first("\0\0\0\x02\x08\x01", 6);  // a message of two bytes: 1
    const int fd = ::open(meta.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    require(write(fd, first.data(), first.size()) == 6 && fsync(fd) == 0, "make " + meta);
    ::close(fd);
  }
  last_ = end_of_closed_segments(directory);
  const std::string next = std::to_string(last_ + 1);
  const std::string segment =
      directory + "/log_inprogress_" + std::string(20 - next.size(), '0') + next;
  fd_ = ::open(segment.c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  require(fd_ >= 0, "open " + segment);
  unsigned char header[kHeaderBytes];
  for (off_t at = 0; pread(fd_, header, sizeof header, at) == kHeaderBytes; ++last_) {
    const uint32_t size =
        static_cast<uint32_t>(header[12]) << 24 | header[13] << 16 | header[14] << 8 | header[15];
    at += static_cast<off_t>(kHeaderBytes + size);
  }
}

void SegmentLog::close() {
  if (fd_ >= 0) ::close(fd_);
  fd_ = -1;
}

void SegmentLog::append(int64_t term, const std::string& payload) {
  const std::string record = record_of(term, payload);
  const ssize_t written = write(fd_, record.data(), record.size());
  require(written == static_cast<ssize_t>(record.size()) && fsync(fd_) == 0, "append");
  ++last_;
}
