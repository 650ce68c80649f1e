#include "crc32c.h"

#include <array>
#include <cstring>

namespace quorumshift {
namespace {

uint32_t shift_bit(uint32_t crc) {
  return crc >> 1 ^ (crc & 1 ? 0x82f63b78u : 0);
}

std::array<uint32_t, 256> make_table() {
  std::array<uint32_t, 256> table;
  for (uint32_t byte = 0; byte < 256; ++byte) {
    table[byte] = byte;
    for (int bit = 0; bit < 8; ++bit) table[byte] = shift_bit(table[byte]);
  }
  return table;
}

#ifdef __x86_64__
__attribute__((target("sse4.2"))) uint32_t add_words(uint64_t crc, const char* bytes, size_t size) {
  for (size_t at = 0; at < size; at += 8) {
    uint64_t word;
    std::memcpy(&word, bytes + at, 8);
    crc = __builtin_ia32_crc32di(crc, word);
  }
  return static_cast<uint32_t>(crc);
}
#endif

}  // namespace

uint32_t crc32c(const char* bytes, size_t size) {
  static const std::array<uint32_t, 256> table = make_table();
  uint32_t crc = ~0u;
  size_t at = 0;
#ifdef __x86_64__
  if (__builtin_cpu_supports("sse4.2")) {
    at = size - size % 8;
    crc = add_words(crc, bytes, at);
  }
#endif
  for (; at < size; ++at) crc = crc >> 8 ^ table[(crc ^ static_cast<uint8_t>(bytes[at])) & 0xff];
  return ~crc;
}

bool is_one_bit_apart(uint32_t crc, uint32_t other, size_t size) {
  uint32_t effect = 1;
  for (size_t bit = 0; bit < 8 * size; ++bit) {
    effect = shift_bit(effect);
    if (effect == (crc ^ other)) return true;
  }
  return false;
}

}  // namespace quorumshift
