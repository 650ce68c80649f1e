#ifndef QUORUMSHIFT_SRC_PERCENT_H_
#define QUORUMSHIFT_SRC_PERCENT_H_

#include <cstdlib>
#include <string>

namespace quorumshift {

// Only what would end a line, and the percent sign.
inline std::string encode_percent(const std::string& text) {
  std::string encoded;
  for (const char c : text) {
    encoded += c == '%' ? "%25" : c == '\n' ? "%0A" : c == '\r' ? "%0D" : std::string(1, c);
  }
  return encoded;
}

inline std::string decode_percent(const std::string& text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%' && i + 2 < text.size()) {
      decoded += static_cast<char>(std::strtol(text.substr(i + 1, 2).c_str(), nullptr, 16));
      i += 2;
    } else {
      decoded += text[i];
    }
  }
  return decoded;
}

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_PERCENT_H_
