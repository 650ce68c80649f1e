// Takes the place of the C library's fsync, also for RocksDB, so that a test can end the process or
// fail the disk between any two durable steps, or make it hang.
#include <fnmatch.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <climits>
#include <condition_variable>
#include <cstdio>
#include <mutex>

#include "commands.h"

namespace {

std::atomic<int> syncs_left{0};
std::atomic<bool> exits{false};

std::mutex mutex;
std::condition_variable& changed = *new std::condition_variable;
std::string& hanging = *new std::string;

void wait_for_disk(int fd) {
  std::unique_lock<std::mutex> lock(mutex);
  char path[PATH_MAX] = {};
  const std::string link = "/proc/self/fd/" + std::to_string(fd);
  if (hanging.empty() || readlink(link.c_str(), path, sizeof path - 1) < 0) return;
  while (fnmatch(hanging.c_str(), path, FNM_EXTMATCH) == 0) {
    std::fprintf(stderr, "hangs: %s\n", path);
    changed.wait(lock);
  }
}

}  // namespace

extern "C" int fdatasync(int fd) {
  wait_for_disk(fd);
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

extern "C" int fsync(int fd) {
  wait_for_disk(fd);
  if (--syncs_left != 0) return static_cast<int>(syscall(SYS_fsync, fd));
  if (exits) syscall(SYS_exit_group, 0);
  errno = EIO;
  return -1;
}

std::string hang_syncs(const Words& words) {
  const std::lock_guard<std::mutex> lock(mutex);
  hanging = words.size() > 1 ? words[1] : "";
  changed.notify_all();
  return "ok";
}

std::string fail_sync(const Words& words) {
  exits = words[2] == "exit";
  syncs_left = std::stoi(words[1]);
  return "ok";
}
