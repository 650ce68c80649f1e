#include "snapshot_tree.h"

#include <dirent.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <set>

#include "errors.h"

namespace quorumshift {
namespace {

using Listing = TreeFile::Listing;

bool is_utf8(const std::string& text) {
  const uint32_t least[] = {0, 0x80, 0x800, 0x10000};
  for (size_t at = 0; at < text.size();) {
    const auto first = static_cast<unsigned char>(text[at++]);
    if (first < 0x80) continue;
    if (first < 0xc0 || first >= 0xf8) return false;
    const size_t more = first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
    uint32_t code = first & (0x3f >> more);
    for (size_t i = 0; i < more; ++i, ++at) {
      if (at == text.size() || (text[at] & 0xc0) != 0x80) return false;
      code = code << 6 | (text[at] & 0x3f);
    }
    if (code < least[more] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) return false;
  }
  return true;
}

Status unsupported(const std::string& path, const std::string& reason) {
  return failed("snapshot.unsupported-file",
                "Cannot store \"" + path + "\" of the snapshot, because " + reason,
                "Change the service so that its snapshots have only files and directories with "
                "UTF-8 names.");
}

Status require_storable(const std::string& path, const struct stat& about) {
  if (S_ISREG(about.st_mode) || S_ISDIR(about.st_mode)) return Status();
  return unsupported(path, S_ISLNK(about.st_mode) ? "it is a symbolic link that is not listed"
                                                  : "it is neither a file nor a directory");
}

Status require_utf8(const std::string& path) {
  return is_utf8(path) ? Status() : unsupported(path, "its name is not UTF-8");
}

bool is_missing(int error) {
  return error == ENOENT || error == ENOTDIR;
}

bool is_of_storage(const std::string& place) {
  return place.rfind("__raft_snapshot_meta", 0) == 0 || place.rfind("__quorumshift_", 0) == 0;
}

Status read_names(const std::string& path, std::set<std::string>* names) {
  DIR* const directory = opendir(path.c_str());
  if (directory == nullptr) return io_failed("list", path, errno);
  int error = 0;
  for (;;) {
    errno = 0;
    const dirent* const entry = readdir(directory);
    error = errno;
    if (entry == nullptr) break;
    names->insert(entry->d_name);
  }
  closedir(directory);
  names->erase(".");
  names->erase("..");
  return error == 0 ? Status() : io_failed("list", path, error);
}

class Survey {
 public:
  Survey(const std::string& directory, std::vector<TreeFile>* tree)
      : root_(directory + "/"), tree_(tree) {}

  Status add_listed(SnapshotFile file) {
    Status status = require_utf8(file.path);
    if (!status.ok()) return status;
    const std::string place = place_in_tree(file.path);
    listed_.insert(place);
    struct stat about;
    if (stat((root_ + place).c_str(), &about) != 0) {
      if (!is_missing(errno)) return io_failed("read", root_ + place, errno);
      tree_->push_back(TreeFile{file, Listing::kAbsent});
      return Status();
    }
    status = require_storable(file.path, about);
    if (S_ISDIR(about.st_mode)) file.path += "/";
    on_disk_.insert(place);
    tree_->push_back(TreeFile{file, Listing::kListed});
    return status;
  }

  // @param parent empty, or with "/" at its end
  // @param follows_links it is a listed directory, or inside one
  Status add_unlisted(const std::string& parent, bool follows_links) {
    std::set<std::string> names;
    Status status = read_names(root_ + parent, &names);
    for (auto name = names.begin(); status.ok() && name != names.end(); ++name) {
      if (!is_of_storage(parent + *name)) status = add_found(parent + *name, follows_links);
    }
    return status;
  }

 private:
  Status add_found(const std::string& place, bool is_in_listed) {
    const bool is_listed = listed_.count(place) > 0, follows_links = is_listed || is_in_listed;
    const std::string path = root_ + place;
    struct stat about;
    if ((follows_links ? stat(path.c_str(), &about) : lstat(path.c_str(), &about)) != 0) {
      return is_listed && is_missing(errno) ? Status() : io_failed("read", path, errno);
    }
    Status status = require_utf8(place);
    if (status.ok()) status = require_storable(place, about);
    if (!status.ok()) return status;
    const std::string name = S_ISDIR(about.st_mode) ? place + "/" : place;
    if (!is_listed && !leads_to_listed(name)) {
      tree_->push_back(TreeFile{SnapshotFile{name, ""}, Listing::kUnlisted});
    }
    return S_ISDIR(about.st_mode) ? add_unlisted(name, follows_links) : Status();
  }

  // The path of a listed file implies its directories, also for an older storage host.
  bool leads_to_listed(const std::string& name) const {
    const auto next = on_disk_.lower_bound(name);
    return name.back() == '/' && next != on_disk_.end() && next->rfind(name, 0) == 0;
  }

  const std::string root_;
  std::vector<TreeFile>* const tree_;
  // The places of all listed names, and of those that exist.
  std::set<std::string> listed_, on_disk_;
};

}  // namespace

std::string place_in_tree(const std::string& path) {
  std::string place;
  for (size_t begin = 0; begin < path.size();) {
    const size_t end = std::min(path.find('/', begin), path.size());
    const std::string part = path.substr(begin, end - begin);
    if (!part.empty() && part != ".") place += (place.empty() ? "" : "/") + part;
    begin = end + 1;
  }
  return place;
}

Status survey_tree(const std::string& directory, const std::vector<SnapshotFile>& listed,
                   std::vector<TreeFile>* tree) {
  Survey survey(directory, tree);
  for (const SnapshotFile& file : listed) {
    const Status status = survey.add_listed(file);
    if (!status.ok()) return status;
  }
  return survey.add_unlisted("", false);
}

}  // namespace quorumshift
