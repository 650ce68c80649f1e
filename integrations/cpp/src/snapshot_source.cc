#include "snapshot_source.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "errors.h"

namespace quorumshift {
namespace {

constexpr size_t kPieceBytes = 256 << 10;

}  // namespace

GrpcCall::Next SnapshotSource::next(std::string* message) {
  protocol::WriteSnapshotRequest part;
  if (!has_begun_) {
    has_begun_ = true;
    *part.mutable_begin() = begin_;
  } else if (file_.is_open() && read_piece(&part)) {
    // A piece of the file, or why there is none.
  } else if (next_file_ < tree_.size()) {
    begin_file(&part);
  } else if (!has_ended_) {
    has_ended_ = true;
    part.mutable_end()->set_sequence(1);
  } else {
    return GrpcCall::Next::kEnd;
  }
  if (!status_.ok()) return GrpcCall::Next::kStop;
  part.AppendToString(message);
  return GrpcCall::Next::kMessage;
}

void SnapshotSource::begin_file(protocol::WriteSnapshotRequest* part) {
  const TreeFile::Listing listing = tree_[next_file_].listing;
  const SnapshotFile& file = tree_[next_file_++].file;
  protocol::SnapshotFile& message = *part->mutable_file();
  message.set_path(file.path);
  if (listing == TreeFile::Listing::kUnlisted) {
    message.set_unlisted(true);
  } else if (begin_.whole_tree() || !file.user_metadata.empty()) {
    message.set_user_metadata(file.user_metadata);
  }
  if (listing == TreeFile::Listing::kAbsent) return message.set_absent(true);
  if (!file.path.empty() && file.path.back() == '/') return;
  path_ = directory_ + "/" + (begin_.whole_tree() ? place_in_tree(file.path) : file.path);
  file_ = FileDescriptor(open(path_.c_str(), O_RDONLY | O_CLOEXEC));
  if (!file_.is_open()) status_ = io_failed("read", path_, errno);
}

// False at the file's end.
bool SnapshotSource::read_piece(protocol::WriteSnapshotRequest* part) {
  std::string* piece = part->mutable_bytes();
  piece->resize(kPieceBytes);
  ssize_t size;
  do {
    size = read(file_.get(), &(*piece)[0], piece->size());
  } while (size < 0 && errno == EINTR);
  if (size < 0) status_ = io_failed("read", path_, errno);
  if (size <= 0) file_ = FileDescriptor();
  piece->resize(size > 0 ? static_cast<size_t>(size) : 0);
  return size != 0;
}

}  // namespace quorumshift
