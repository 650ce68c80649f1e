// Takes the place of the C library's fsync, also for RocksDB, so that a test can end the process or
// fail the disk between any two durable steps.
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>

#include "commands.h"

namespace {

std::atomic<int> syncs_left{0};
std::atomic<bool> exits{false};

}  // namespace

extern "C" int fsync(int fd) {
  if (--syncs_left != 0) return static_cast<int>(syscall(SYS_fsync, fd));
  if (exits) syscall(SYS_exit_group, 0);
  errno = EIO;
  return -1;
}

std::string fail_sync(const Words& words) {
  exits = words[2] == "exit";
  syncs_left = std::stoi(words[1]);
  return "ok";
}
