#include "snapshot_target.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "errors.h"
#include "snapshot_messages.h"
#include "snapshot_tree.h"

namespace quorumshift {
namespace {

bool stays_below(const std::string& path) {
  return path.find('\0') == std::string::npos &&
         ("/" + path + "/").find("/../") == std::string::npos;
}

Status sync_directory(const std::string& path) {
  const FileDescriptor directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.is_open() && fsync(directory.get()) == 0) return Status();
  return io_failed("sync", path, errno);
}

}  // namespace

Status SnapshotTarget::clear() {
  file_ = FileDescriptor();
  missing_bytes_ = 0;
  snapshot_ = Snapshot();
  has_metadata_ = false;
  for (auto file = files_.begin(); file != files_.end(); file = files_.erase(file)) {
    if (unlink(file->c_str()) != 0) return io_failed("remove", *file, errno);
  }
  for (; !directories_.empty(); directories_.pop_back()) {
    if (rmdir(directories_.back().c_str()) != 0) {
      return io_failed("remove", directories_.back(), errno);
    }
  }
  return Status();
}

bool SnapshotTarget::take(const char* bytes, size_t size) {
  protocol::ReadSnapshotResponse part;
  if (!part.ParseFromArray(bytes, static_cast<int>(size))) {
    status_ = corrupt("Cannot read the snapshot that the storage host sent");
  } else if (part.has_metadata()) {
    has_metadata_ = true;
    snapshot_.metadata = metadata_of(part.metadata());
  } else if (part.has_file()) {
    status_ = end_file();
    if (status_.ok()) status_ = begin_file(part.file());
  } else {
    status_ = write(part.bytes());
  }
  return status_.ok();
}

Status SnapshotTarget::begin_file(const protocol::SnapshotFile& file) {
  if (file.path().empty() || !stays_below(file.path())) {
    return corrupt("Cannot write \"" + file.path() + "\", which is outside the snapshot");
  }
  const bool is_directory = !file.absent() && file.path().back() == '/';
  if (!file.unlisted()) {
    snapshot_.files.push_back(SnapshotFile{file.path(), file.user_metadata()});
    if (is_directory && whole_tree_) snapshot_.files.back().path.pop_back();
  }
  if (file.absent()) return Status();
  const std::string place = place_in_tree(file.path());
  const Status made = make_directories(is_directory ? place + "/" : place);
  if (!made.ok() || is_directory) return made;
  missing_bytes_ = file.bytes();
  path_ = directory_ + "/" + place;
  // Two listed names may refer to one file.
  const int how = files_.count(path_) > 0 ? O_TRUNC : O_CREAT | O_EXCL;
  file_ = FileDescriptor(open(path_.c_str(), O_WRONLY | O_CLOEXEC | how, 0644));
  if (!file_.is_open()) return io_failed("create", path_, errno);
  files_.insert(path_);
  return Status();
}

Status SnapshotTarget::make_directories(const std::string& path) {
  for (size_t at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1)) {
    const std::string directory = directory_ + "/" + path.substr(0, at);
    if (mkdir(directory.c_str(), 0755) == 0) {
      directories_.push_back(directory);
    } else if (errno != EEXIST) {
      return io_failed("create", directory, errno);
    }
  }
  return Status();
}

Status SnapshotTarget::write(const std::string& bytes) {
  if (!file_.is_open() || bytes.size() > missing_bytes_) {
    return corrupt("The storage host sent more bytes of a snapshot file than it announced");
  }
  for (size_t written = 0; written < bytes.size();) {
    const ssize_t size = ::write(file_.get(), &bytes[written], bytes.size() - written);
    if (size < 0 && errno != EINTR) return io_failed("write", path_, errno);
    if (size > 0) written += static_cast<size_t>(size);
  }
  missing_bytes_ -= bytes.size();
  return Status();
}

Status SnapshotTarget::end_file() {
  if (missing_bytes_ > 0) {
    return corrupt("Cannot read the snapshot: " + std::to_string(missing_bytes_) + " bytes of \"" +
                   path_ + "\" are missing");
  }
  if (!file_.is_open()) return Status();
  if (fsync(file_.get()) != 0) return io_failed("sync", path_, errno);
  file_ = FileDescriptor();
  return Status();
}

Status SnapshotTarget::finish() {
  if (!has_metadata_) {
    return failed(kNoSnapshot, "The storage host has no snapshot of the replica",
                  "Start from the log alone.");
  }
  Status status = end_file();
  for (size_t i = 0; i < directories_.size() && status.ok(); ++i) {
    status = sync_directory(directories_[i]);
  }
  return status.ok() ? sync_directory(directory_) : status;
}

}  // namespace quorumshift
