#include "files.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <set>

#include "errors.h"
#include "file_descriptor.h"

namespace quorumshift {

bool is_missing(const std::string& path) {
  return access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

bool is_directory(const std::string& path) {
  struct stat about;
  return lstat(path.c_str(), &about) == 0 && S_ISDIR(about.st_mode);
}

bool has_files(const std::string& path) {
  DIR* const directory = opendir(path.c_str());
  if (directory == nullptr) return false;
  const std::set<std::string> no_data = {".", "..", "lost+found", kStampName};
  const dirent* entry = readdir(directory);
  while (entry != nullptr && no_data.count(entry->d_name) > 0) entry = readdir(directory);
  const bool is_found = entry != nullptr;
  closedir(directory);
  return is_found;
}

std::string parent_of(const std::string& path) {
  const size_t end = path.rfind('/');
  return end == std::string::npos ? "." : path.substr(0, std::max<size_t>(end, 1));
}

bool has_descriptors(int count) {
  if (count == 0) return true;
  const FileDescriptor probe(open("/", O_PATH | O_CLOEXEC));
  return probe.is_open() ? has_descriptors(count - 1) : errno != EMFILE && errno != ENFILE;
}

Status read_file(const std::string& path, std::string* bytes, size_t enough) {
  const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file.is_open()) return io_failed("open", path, errno);
  bytes->clear();
  for (std::string piece(64 << 10, 0); bytes->size() <= enough;) {
    const ssize_t got = read(file.get(), &piece[0], piece.size());
    if (got == 0) break;
    if (got > 0)
      bytes->append(piece, 0, static_cast<size_t>(got));
    else if (errno != EINTR)
      return io_failed("read", path, errno);
  }
  return Status();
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
  return rename_beside(draft, path);
}

Status make_directories(const std::string& path) {
  if (!is_missing(path)) return Status();
  const Status above = make_directories(parent_of(path));
  if (!above.ok()) return above;
  if (mkdir(path.c_str(), 0755) != 0 && errno != EEXIST) return io_failed("make", path, errno);
  return make_durable(parent_of(path));
}

Status rename_beside(const std::string& from, const std::string& to) {
  if (rename(from.c_str(), to.c_str()) != 0) return io_failed("rename", from, errno);
  return make_durable(parent_of(to));
}

Status remove_tree(const std::string& path) {
  if (is_missing(path)) return Status();
  const auto remove_one = [](const char* name, const struct stat*, int, FTW*) {
    return std::remove(name);
  };
  constexpr int kOpenDirectories = 8;
  if (nftw(path.c_str(), remove_one, kOpenDirectories, FTW_DEPTH | FTW_PHYS) != 0) {
    return io_failed("remove", path, errno);
  }
  return make_durable(parent_of(path));
}

Status damaged(const std::string& path, const std::string& reason) {
  return corrupt(path + " is damaged: " + reason);
}

Status newer_format(const std::string& path, const std::string& found) {
  return failed("format.newer", "Cannot read " + path + ", whose format is " + found,
                "Leave it unchanged, and use the program that wrote it, or a newer one.");
}

}  // namespace quorumshift
