#include "path_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <sstream>
#include <utility>

#include "errors.h"

namespace quorumshift {

const char kLocked[] = "instance.locked";

namespace {

// From /proc/locks: "1: FLOCK ADVISORY WRITE <pid> <major>:<minor>:<inode> 0 EOF". Its device is
// not compared: some file systems show another one there than stat does.
std::string holder_of(int fd) {
  struct stat about;
  if (fstat(fd, &about) != 0) return "another process";
  const std::string inode = ":" + std::to_string(about.st_ino);
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);) {
    std::istringstream fields(line);
    std::string number, type, kind, mode, pid, place;
    fields >> number >> type >> kind >> mode >> pid >> place;
    const size_t end = place.rfind(':');
    if (type != "FLOCK" || end == std::string::npos || place.substr(end) != inode) continue;
    std::string name;
    std::getline(std::ifstream("/proc/" + pid + "/comm"), name);
    return "pid " + pid + (name.empty() ? "" : " (" + name + ")");
  }
  return "another process";
}

}  // namespace

Status lock_path(const std::string& path, int flags, FileDescriptor* lock) {
  FileDescriptor file(open(path.c_str(), flags | O_CLOEXEC, 0644));
  if (file.is_open() && flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
    *lock = std::move(file);
    return Status();
  }
  if (errno != EWOULDBLOCK) return io_failed("lock", path, errno);
  return failed(kLocked,
                "Cannot open the replica, because " + holder_of(file.get()) + " has locked \"" +
                    path + "\"",
                "Stop one of the two processes. This one continues when the other has exited.");
}

}  // namespace quorumshift
