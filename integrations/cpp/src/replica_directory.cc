#include "replica_directory.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <climits>
#include <cstdlib>
#include <vector>

#include "errors.h"
#include "files.h"
#include "places.h"

namespace quorumshift {
namespace {

using Json = google::protobuf::Value;

// As in core/ids.ts. Names become parts of a path.
bool is_name(const std::string& name) {
  const char allowed[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
  return !name.empty() && name.size() <= 64 && name != "." && name != ".." &&
         name.find_first_not_of(allowed) == std::string::npos;
}

// With links resolved, as far as it exists.
std::string real_path(const std::string& path) {
  char real[PATH_MAX];
  if (realpath(path.c_str(), real) != nullptr) return real;
  const size_t last = path.rfind('/');
  if (last == std::string::npos || last == 0) return path;
  return real_path(path.substr(0, last)) + path.substr(last);
}

// Empty if it cannot be read.
Json read_json(const std::string& path) {
  std::string text;
  Json json;
  const bool is_read =
      read_file(path, &text).ok() && google::protobuf::util::JsonStringToMessage(text, &json).ok();
  return is_read ? json : Json();
}

Json field(const Json& object, const std::string& name) {
  const auto& fields = object.struct_value().fields();
  return fields.count(name) == 0 ? Json() : fields.at(name);
}

Registration uris_of(const Json& uris) {
  return expanded({field(uris, "log").string_value(), field(uris, "meta").string_value(),
                   field(uris, "snapshot").string_value(), ""});
}

}  // namespace

ReplicaDirectory::ReplicaDirectory(const Options& options, const std::string& state_dir)
    : replica_(options.cluster + "/" + options.member) {
  if (!is_name(options.cluster) || !is_name(options.member)) {
    found_ = invalid_argument("Each part of \"" + replica_ +
                              "\" must have 1 to 64 letters, digits, dots, hyphens or underscores");
    return;
  }
  std::vector<std::string> candidates = {options.socket + ".state", "/var/lib/quorumshift"};
  if (!state_dir.empty()) candidates = {state_dir};
  for (const std::string& candidate : candidates) {
    settings_ = read_lines(candidate + "/storage-host");
    const auto socket = settings_.find("socket");
    if (!lists("format", "quorumshift-state/1") || socket == settings_.end()) continue;
    if (real_path(socket->second) != real_path(options.socket)) continue;
    path_ = real_path(candidate) + "/replicas/" + replica_;
    return;
  }
  found_ = failed(kNeedsHost,
                  "The storage host of " + options.socket + " has not initialized " +
                      candidates.back() + ", or this process cannot read it",
                  "Mount the disk, or name the right state directory. On a new machine or after "
                  "an upgrade, run \"quorumshift host --init\".");
}

bool ReplicaDirectory::has(const std::string& name) const {
  return !is_missing(file(name));
}

bool ReplicaDirectory::is_known() const {
  for (const char* name : {"holder", "binding.json", "binding.copy.json", "registration.json",
                           "registration.released.json", "tombstone"}) {
    if (has(name)) return true;
  }
  return lists("replica", replica_);
}

bool ReplicaDirectory::accepts(const Registration& registered) const {
  if (lists("replica", replica_)) return false;
  if (!has("registration.json")) {
    return !has("registration.released.json") &&
           is_same(read_holder(file("holder")).registered, registered);
  }
  const Json stored = read_json(file("registration.json")), accepted = field(stored, "accepted");
  return is_same(uris_of(accepted.has_struct_value() ? accepted : field(stored, "uris")),
                 registered);
}

bool ReplicaDirectory::is_settled_at(const Registration& places) const {
  if (!has("binding.json")) return !has("binding.copy.json");
  const Json record = read_json(file("binding.json")), primary = field(record, "primary");
  for (const char* name : {"migration", "mirror", "former"}) {
    if (field(record, name).has_struct_value()) return false;
  }
  return field(record, "format").string_value() == "quorumshift-binding/1" &&
         field(primary, "parkedTag").string_value().empty() &&
         is_same(uris_of(field(primary, "uris")), expanded(places));
}

Status ReplicaDirectory::require_below_roots(const std::string& path) const {
  const std::string real = real_path(path) + "/";
  for (const auto& line : settings_) {
    if (line.first != "root") continue;
    const std::string root = real_path(line.second);
    if (real.rfind(root == "/" ? root : root + "/", 0) == 0) return Status();
  }
  return failed("path.not-allowed", path + " is not below one of the storage host's roots",
                "Correct the path, or add it to \"roots\" and restart the storage host. If that "
                "does not run, use \"quorumshift host --init\".");
}

bool ReplicaDirectory::lists(const std::string& key, const std::string& value) const {
  return std::count(settings_.begin(), settings_.end(), Lines::value_type(key, value)) > 0;
}

}  // namespace quorumshift
