// CRC-32C, as in storage/bulk/crc32c.ts.
#ifndef QUORUMSHIFT_SRC_ROCKSDB_CRC32C_H_
#define QUORUMSHIFT_SRC_ROCKSDB_CRC32C_H_

#include <cstddef>
#include <cstdint>

namespace quorumshift {

uint32_t crc32c(const char* bytes, size_t size);

// Whether two checksums differ as they do when one bit of the last `size` bytes is flipped.
bool is_one_bit_apart(uint32_t crc, uint32_t other, size_t size);

inline uint64_t little_endian(const char* from, int bytes) {
  uint64_t value = 0;
  while (bytes-- > 0) value = value << 8 | static_cast<unsigned char>(from[bytes]);
  return value;
}

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_ROCKSDB_CRC32C_H_
