#include "durable.h"

#include <butil/files/dir_reader_posix.h>
#include <butil/logging.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace quorumshift {

int sync_path(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  const int failed = fd < 0 || fsync(fd) != 0 ? errno : 0;
  if (fd >= 0) close(fd);
  if (failed) PLOG(ERROR) << "Cannot make " << path << " durable";
  return failed;
}

int DurableDirectory::sync() {
  bool has_new_names = false;
  butil::DirReaderPosix names(path_.c_str());
  while (names.IsValid() && names.Next()) {
    const std::string name = names.name(), path = path_ + "/" + name;
    struct stat about;
    // braft deletes files in the background.
    if (name[0] == '.' || stat(path.c_str(), &about) != 0) continue;
    const Written written = {about.st_size,
                             about.st_mtim.tv_sec * 1000000000LL + about.st_mtim.tv_nsec};
    const auto known = synced_.find(name);
    if (known != synced_.end() && known->second == written) continue;
    const int failed = sync_path(path);
    if (failed && failed != ENOENT) return failed;
    has_new_names = has_new_names || known == synced_.end();
    synced_[name] = written;
  }
  return has_new_names ? sync_path(path_) : 0;
}

}  // namespace quorumshift
