#include "records.h"

#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "crc32c.h"

namespace quorumshift {
namespace {

using Tokens = std::vector<std::string>;

const char kBase64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const char kPunctuation[] = "{}[]:,\n";

std::string to_base64(const std::string& bytes) {
  std::string text;
  for (size_t bit = 0; bit < 8 * bytes.size(); bit += 6) {
    // A string has a zero after its end.
    const int pair =
        static_cast<uint8_t>(bytes[bit / 8]) << 8 | static_cast<uint8_t>(bytes[bit / 8 + 1]);
    text += kBase64[pair >> (10 - bit % 8) & 63];
  }
  return text.append((4 - text.size() % 4) % 4, '=');
}

// Skips quotes and padding.
std::string from_base64(const std::string& text) {
  std::string bytes;
  uint32_t held = 0, bits = 0;
  for (const char letter : text) {
    const char* const found = std::strchr(kBase64, letter);
    if (found == nullptr) continue;
    held = held << 6 | static_cast<uint32_t>(found - kBase64);
    bits += 6;
    if (bits < 8) continue;
    bits -= 8;
    bytes += static_cast<char>(held >> bits);
  }
  return bytes;
}

std::string checksum_of(const std::string& text) {
  char digits[9];
  std::snprintf(digits, sizeof digits, "%08x", crc32c(text.data(), text.size()));
  return digits;
}

// @param body an object without its closing brace
std::string sealed_record(const std::string& body) {
  return body + R"(,"crc32c":")" + checksum_of(body) + "\"}";
}

std::string sealed_file(const std::string& body) {
  return "quorumshift-vote/1 " + checksum_of(body) + "\n" + body;
}

// All names and values in order, as they are spelled.
Tokens tokens_of(const std::string& json) {
  Tokens tokens;
  for (size_t at = 0, end; (at = json.find_first_not_of(kPunctuation, at)) < json.size();
       at = end) {
    if (json[at] == '"') {
      for (end = at + 1; end < json.size() && json[end] != '"';) end += json[end] == '\\' ? 2 : 1;
      ++end;
    } else {
      end = json.find_first_of(kPunctuation, at);
    }
    tokens.push_back(json.substr(at, end - at));
  }
  return tokens;
}

// Without its checksum; none if that is wrong.
Tokens tokens_of_record(const std::string& record) {
  const std::string body = record.substr(0, record.rfind(','));
  return sealed_record(body) == record ? tokens_of(body) : Tokens();
}

// Whether the members from `at` on have these names.
bool has_members(const Tokens& tokens, size_t at, std::initializer_list<std::string> names) {
  for (const std::string& name : names) {
    if (at + 1 >= tokens.size() || tokens[at] != '"' + name + '"') return false;
    at += 2;
  }
  return true;
}

int64_t number_of(const std::string& token) {
  return std::strtoll(token.c_str() + (token[0] == '"'), nullptr, 10);
}

bool parse_meta(const Tokens& tokens, MetaRecord* meta) {
  if (!has_members(tokens, 0, {"term", "votedFor"}) || tokens.size() % 2 == 0) return false;
  meta->term = number_of(tokens[1]);
  meta->voted_for = tokens[3] == "null" ? "" : from_base64(tokens[3]);
  meta->auxiliary.assign(tokens.begin() + 5, tokens.end());
  return tokens[4] == R"("auxiliary")";
}

// Without its closing brace. The record has its auxiliary values as pairs, the file as an object.
std::string meta_json(const MetaRecord& meta, bool as_pairs) {
  std::string values;
  for (size_t at = 0; at < meta.auxiliary.size(); at += 2) {
    const std::string &key = meta.auxiliary[at], &value = meta.auxiliary[at + 1];
    if (at > 0) values += ',';
    values += as_pairs ? '[' + key + ',' + value + ']' : key + ':' + value;
  }
  const std::string vote = meta.voted_for.empty() ? "null" : '"' + to_base64(meta.voted_for) + '"';
  return R"({"term":")" + std::to_string(meta.term) + R"(","votedFor":)" + vote +
         R"(,"auxiliary":)" + (as_pairs ? '[' + values + ']' : '{' + values + '}');
}

}  // namespace

std::string encode_record(const RangeRecord& range) {
  return sealed_record(R"({"first":")" + std::to_string(range.first) + R"(","last":")" +
                       std::to_string(range.last) + R"(","write":)" + std::to_string(range.write) +
                       R"(,"snapshot":null)");
}

std::string encode_record(const MetaRecord& meta) {
  return sealed_record(meta_json(meta, true));
}

std::string encode_record(const VoteFile& vote) {
  return sealed_file(R"({"meta":)" + meta_json(vote.meta, false) + R"(},"write":)" +
                     std::to_string(vote.write) + R"(,"acknowledged":)" +
                     std::to_string(vote.acknowledged) + "}\n");
}

bool parse_record(const std::string& text, RangeRecord* range) {
  const Tokens tokens = tokens_of_record(text);
  if (!has_members(tokens, 0, {"first", "last", "write"})) return false;
  range->first = number_of(tokens[1]);
  range->last = number_of(tokens[3]);
  range->write = number_of(tokens[5]);
  return true;
}

bool parse_record(const std::string& text, MetaRecord* meta) {
  return parse_meta(tokens_of_record(text), meta);
}

bool parse_record(const std::string& text, VoteFile* vote) {
  const std::string body = text.substr(text.find('\n') + 1);
  const Tokens tokens = tokens_of(body);
  if (sealed_file(body) != text || tokens.size() < 5) return false;
  const size_t numbers = tokens.size() - 4;
  vote->write = number_of(tokens[numbers + 1]);
  vote->acknowledged = number_of(tokens[numbers + 3]);
  return has_members(tokens, numbers, {"write", "acknowledged"}) &&
         parse_meta(Tokens(tokens.begin() + 1, tokens.begin() + numbers), &vote->meta);
}

}  // namespace quorumshift
