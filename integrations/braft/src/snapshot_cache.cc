#include "snapshot_cache.h"

#include <butil/file_util.h>
#include <butil/files/file_enumerator.h>
#include <butil/logging.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstring>
#include <vector>

#include "durable.h"
#include "snapshot_files.h"

namespace quorumshift {
namespace {

int failed_to(const char* action, const std::string& path) {
  const int error = errno;
  PLOG(ERROR) << "Cannot " << action << ' ' << path;
  return error ? error : EIO;
}

butil::Status cannot(const char* action, const std::string& path, int error) {
  return butil::Status(error, "cannot %s %s (%s)", action, path.c_str(), strerror(error));
}

butil::Status copy_file(const std::string& from, const std::string& to) {
  // A relative symbolic link would point elsewhere in the cache.
  if (linkat(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), AT_SYMLINK_FOLLOW) == 0) {
    return butil::Status::OK();
  }
  // Another file system, or one that is not this user's.
  errno = 0;
  if (butil::CopyFile(butil::FilePath(from), butil::FilePath(to))) return butil::Status::OK();
  return cannot("copy", from, errno ? errno : EIO);
}

butil::Status copy_tree(const std::string& from, const std::string& to) {
  if (const int failed = make_directory(to)) return cannot("make", to, failed);
  std::vector<std::string> copied = {to};
  butil::FileEnumerator entries(
      butil::FilePath(from), true,
      butil::FileEnumerator::FILES | butil::FileEnumerator::DIRECTORIES);
  for (std::string path; !(path = entries.Next().value()).empty();) {
    const std::string copy = to + path.substr(from.size());
    // A link to nothing is a listed file that is not on disk.
    if (access(path.c_str(), F_OK) != 0 && errno == ENOENT &&
        butil::IsLink(butil::FilePath(path))) {
      continue;
    }
    copied.push_back(copy);
    if (entries.GetInfo().IsDirectory()) {
      if (const int failed = make_directory(copy)) return cannot("make", copy, failed);
    } else {
      const butil::Status status = copy_file(path, copy);
      if (!status.ok()) return status;
    }
  }
  for (const std::string& path : copied) {
    if (const int failed = sync_path(path)) {
      return cannot("copy", from + path.substr(to.size()), failed);
    }
  }
  return butil::Status::OK();
}

}  // namespace

std::string snapshot_link(const std::string& cache) {
  return cache + "/latest";
}

int point_snapshots(const std::string& cache, const std::string& directory) {
  const std::string link = snapshot_link(cache), draft = link + ".tmp";
  unlink(draft.c_str());
  if (symlink(directory.c_str(), draft.c_str()) != 0 || rename(draft.c_str(), link.c_str()) != 0) {
    return failed_to("make the link", link);
  }
  return 0;
}

int make_directory(const std::string& path) {
  return butil::CreateDirectory(butil::FilePath(path)) ? 0 : failed_to("make", path);
}

int64_t latest_snapshot(const std::string& directory) {
  int64_t latest = 0;
  butil::FileEnumerator entries(butil::FilePath(directory), false,
                                butil::FileEnumerator::DIRECTORIES);
  for (std::string path; !(path = entries.Next().value()).empty();) {
    int64_t index = 0;
    const std::string name = path.substr(path.rfind('/') + 1);
    if (sscanf(name.c_str(), "snapshot_%" SCNd64, &index) == 1) latest = std::max(latest, index);
  }
  return latest;
}

butil::Status copy_latest_snapshot(const std::string& directory, const std::string& cache,
                                   int64_t* index) {
  *index = latest_snapshot(directory);
  if (keep_only_snapshot(cache, *index) || *index == 0) return butil::Status::OK();
  const std::string name = snapshot_name(*index), draft = cache + "/coming";
  const butil::FilePath coming(draft);
  butil::DeleteFile(coming, true);
  const butil::Status copied = copy_tree(directory + "/" + name, draft);
  if (!copied.ok()) {
    // What is there of it may have filled the disk.
    butil::DeleteFile(coming, true);
    return copied;
  }
  const std::string place = cache + "/" + name;
  if (rename(draft.c_str(), place.c_str()) != 0) return cannot("rename", draft, errno);
  const int failed = sync_path(cache);
  return failed ? cannot("make durable", cache, failed) : butil::Status::OK();
}

}  // namespace quorumshift
