#include "files.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdio>

#include "errors.h"
#include "file_descriptor.h"

namespace quorumshift {

bool is_missing(const std::string& path) {
  return access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

Status read_file(const std::string& path, std::string* bytes) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.is_open()) return io_failed("open", path, errno);
  bytes->clear();
  for (std::string piece(64 << 10, 0);;) {
    const ssize_t got = read(file.get(), &piece[0], piece.size());
    if (got == 0) return Status();
    if (got > 0)
      bytes->append(piece, 0, static_cast<size_t>(got));
    else if (errno != EINTR)
      return io_failed("read", path, errno);
  }
}

Status make_durable(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  return file.is_open() && fsync(file.get()) == 0 ? Status() : io_failed("sync", path, errno);
}

Status replace_file(const std::string& path, const std::string& bytes) {
  const std::string draft = path + ".tmp";
  const FileDescriptor file(open(draft.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
  if (!file.is_open()) return io_failed("create", draft, errno);
  for (size_t at = 0; at < bytes.size();) {
    const ssize_t written = write(file.get(), bytes.data() + at, bytes.size() - at);
    if (written >= 0)
      at += static_cast<size_t>(written);
    else if (errno != EINTR)
      return io_failed("write", draft, errno);
  }
  if (fsync(file.get()) != 0) return io_failed("sync", draft, errno);
  if (rename(draft.c_str(), path.c_str()) != 0) return io_failed("rename", draft, errno);
  return make_durable(path.substr(0, path.rfind('/')));
}

Status damaged(const std::string& path, const std::string& reason) {
  return corrupt(path + " is damaged: " + reason);
}

Status newer_format(const std::string& path, const std::string& found) {
  return failed("format.newer", "Cannot read " + path + ", whose format is " + found,
                "Leave it unchanged, and use the program that wrote it, or a newer one.");
}

}  // namespace quorumshift
