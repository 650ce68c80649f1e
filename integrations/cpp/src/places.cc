#include "places.h"

#include <algorithm>
#include <cstdio>
#include <sstream>

#include "files.h"
#include "quorumshift/own_storage.h"

namespace quorumshift {
namespace {

bool begins_with(const std::string& text, const std::string& prefix) {
  return text.rfind(prefix, 0) == 0;
}

bool is_supported(const std::string& uri) {
  return (begins_with(uri, "local:///") || begins_with(uri, "rocksdb:///")) &&
         uri.find('?') == std::string::npos;
}

// Without empty parts, "." and "..".
std::string normalized(const std::string& uri) {
  if (!is_supported(uri)) return uri;
  std::istringstream parts(path_of(uri));
  std::string path;
  for (std::string part; std::getline(parts, part, '/');) {
    if (part == "..") {
      path = path.substr(0, path.rfind('/'));
    } else if (!part.empty() && part != ".") {
      path += "/" + part;
    }
  }
  return uri.substr(0, uri.find(':')) + "://" + path;
}

std::string json_string(const std::string& text) {
  std::string json = "\"";
  for (const unsigned char byte : text) {
    char spelled[7];
    const bool is_plain = byte >= ' ' && byte != '"' && byte != '\\';
    std::snprintf(spelled, sizeof spelled, is_plain ? "%c" : "\\u%04x", byte);
    json += spelled;
  }
  return json + '"';
}

std::string fence_opening(const std::string& replica) {
  return R"({"quorumshift":"fence","replica":)" + json_string(replica);
}

}  // namespace

Registration expanded(const Registration& given) {
  const std::string log = normalized(given.log);
  if (!given.meta.empty()) return {log, normalized(given.meta), normalized(given.snapshot), ""};
  if (is_rocksdb(given)) return {log, log, log, ""};
  return {log + "/log", log + "/raft_meta", log + "/snapshot", ""};
}

bool is_same(const Registration& one, const Registration& other) {
  return one.log == other.log && one.meta == other.meta && one.snapshot == other.snapshot;
}

bool is_rocksdb(const Registration& places) {
  return begins_with(places.log, "rocksdb://");
}

std::vector<std::string> directories_of(const Registration& places) {
  std::vector<std::string> paths;
  for (const std::string& uri : {places.log, places.meta, places.snapshot}) {
    if (uri.empty()) continue;
    if (!is_supported(uri)) return {};
    if (std::count(paths.begin(), paths.end(), path_of(uri)) == 0) paths.push_back(path_of(uri));
  }
  return paths;
}

Registration new_places(const std::string& create, const Registration& registered) {
  if (begins_with(registered.log, create + "://")) return registered;
  const std::string beside = "rocksdb://" + path_of(registered.log) + ".rocksdb";
  return expanded({create == "rocksdb" ? beside : create, "", "", ""});
}

std::string fence_text(const std::string& replica, const std::string& path) {
  const std::string help = "The storage of " + replica + " was created elsewhere. Do not remove " +
                           "this file: a replica that starts empty has forgotten its votes. Run " +
                           "'quorumshift status --local " + replica + "' to find the storage.";
  return fence_opening(replica) + R"(,"migration":"new","parked":)" +
         json_string(path + ".quorumshift-new") + R"(,"holds":"deleted","help":)" +
         json_string(help) + "}\n";
}

bool is_fence_of(const std::string& replica, const std::string& path) {
  const std::string opening = fence_opening(replica);
  std::string text;
  return read_file(path, &text, opening.size()).ok() && begins_with(text, opening);
}

}  // namespace quorumshift
