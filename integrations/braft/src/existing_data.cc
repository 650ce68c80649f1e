#include "existing_data.h"

#include <butil/files/dir_reader_posix.h>
#include <sys/stat.h>

#include <vector>

#include "quorumshift/own_storage.h"
#include "snapshot_cache.h"

namespace quorumshift {
namespace {

const char kIncomplete[] = "client.incomplete-storage";
const char kNameAll[] =
    "Mount the disk, or pass the three URIs that the service used to "
    "quorumshift::wrap_braft_storage.";

// How many levels of directories below `data` are searched.
constexpr int kSearchDepth = 2;

/// -1 for anything but a regular file.
off_t file_size(const std::string& path) {
  struct stat about;
  return stat(path.c_str(), &about) == 0 && S_ISREG(about.st_mode) ? about.st_size : -1;
}

bool is_file(const std::string& path) {
  return file_size(path) >= 0;
}

std::vector<std::string> names_in(const std::string& directory) {
  std::vector<std::string> names;
  butil::DirReaderPosix reader(directory.c_str());
  while (reader.IsValid() && reader.Next()) {
    const std::string name = reader.name();
    if (name != "." && name != "..") names.push_back(name);
  }
  return names;
}

bool has_entries(const std::string& log) {
  for (const std::string& name : names_in(log)) {
    const bool is_segment = name.rfind("log_0", 0) == 0 || name.rfind("log_inprogress_", 0) == 0;
    // braft renames a segment to "*.tmp" before it deletes it.
    const bool is_deleted = name.find('.') != std::string::npos;
    if (is_segment && !is_deleted && file_size(log + "/" + name) > 0) return true;
  }
  return false;
}

bool has_state(const std::string& directory) {
  return is_file(directory + "/log_meta") || has_entries(directory) ||
         file_size(directory + "/raft_meta") > 0 || latest_snapshot(directory) > 0;
}

/// A directory with files of braft, at or below this one. Empty if there is none.
std::string find_state(const std::string& directory, int depth) {
  if (directory.empty() || has_state(directory)) return directory;
  if (depth == 0) return "";
  for (const std::string& name : names_in(directory)) {
    // What a migration has moved aside.
    if (name.find(".quorumshift") != std::string::npos) continue;
    const std::string found = find_state(directory + "/" + name, depth - 1);
    if (!found.empty()) return found;
  }
  return "";
}

}  // namespace

Status vote_is_missing(const std::string& meta) {
  return Status{kIncomplete, "The node has a log, but " + meta + " does not have its term and vote",
                kNameAll};
}

Status require_log_meta(const std::string& log) {
  if (is_file(log + "/log_meta") || !has_entries(log)) return Status();
  return Status{kIncomplete, log + " has log segments but no log_meta, so braft would delete them",
                "Restore the file, or move the directory aside and add the node again."};
}

Status require_whole_state(const ReplicaUri& uri) {
  const Registration& places = *uri.options.registration;
  const std::string log = path_of(places.log), meta = path_of(places.meta);
  // A file there is a fence, so the storage host knows where the state is.
  if (is_file(log)) return Status();
  if (has_entries(log)) {
    const bool is_merged = !uri.merged.empty();
    const bool has_vote =
        is_file(meta + "/raft_meta") || (is_merged && is_file(uri.merged + "/CURRENT"));
    return has_vote ? require_log_meta(log) : vote_is_missing(is_merged ? uri.merged : meta);
  }
  if (is_file(log + "/log_meta")) return Status();
  std::string found = find_state(meta, 0);
  if (found.empty()) found = find_state(path_of(places.snapshot), 0);
  if (found.empty()) found = find_state(uri.data, kSearchDepth);
  if (found.empty()) return Status();
  return Status{kIncomplete,
                "The node would start with an empty log in " + log + ", although " + found +
                    " has files of braft",
                kNameAll};
}

}  // namespace quorumshift
