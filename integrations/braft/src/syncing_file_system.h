#ifndef QUORUMSHIFT_BRAFT_SYNCING_FILE_SYSTEM_H_
#define QUORUMSHIFT_BRAFT_SYNCING_FILE_SYSTEM_H_

#include <braft/file_system_adaptor.h>

#include <atomic>
#include <string>

#include "durable.h"
#include "snapshot_files.h"
#include "waiting.h"

namespace quorumshift {

/// The service's file system, but a snapshot is durable before and after it gets its name.
///
/// braft renames a saved or installed snapshot without a sync, and deletes the previous one at
/// once. Only its file system is called in between.
class SyncingFileSystem : public braft::FileSystemAdaptor {
 public:
  /// Before the first call.
  void wrap(braft::FileSystemAdaptor* inner) { inner_ = inner; }
  /// `local` keeps braft's own behavior, and a cache needs no sync.
  void set_syncs(bool syncs) { syncs_ = syncs; }
  /// Whether the last write of a snapshot's meta file has failed.
  bool has_unsaved_meta() const { return has_unsaved_meta_; }

  bool rename(const std::string& from, const std::string& to) override {
    if (is_meta_draft(from)) {
      has_unsaved_meta_ = !inner_->rename(from, to);
      return !has_unsaved_meta_;
    }
    if (!syncs_ || !inner_->directory_exists(from)) return inner_->rename(from, to);
    const std::string parent = to.substr(0, to.rfind('/'));
    return result_of(wait_yielding, [&] { return sync_files(from); }) == 0 &&
           inner_->rename(from, to) &&
           result_of(wait_yielding, [&] { return sync_path(parent); }) == 0;
  }

  braft::FileAdaptor* open(const std::string& path, int flags,
                           const google::protobuf::Message* meta,
                           butil::File::Error* error) override {
    if (is_meta_draft(path)) has_unsaved_meta_ = true;
    return inner_->open(path, flags, meta, error);
  }
  bool delete_file(const std::string& path, bool recursive) override {
    return inner_->delete_file(path, recursive);
  }
  bool link(const std::string& from, const std::string& to) override {
    return inner_->link(from, to);
  }
  bool create_directory(const std::string& path, butil::File::Error* error,
                        bool with_parents) override {
    return inner_->create_directory(path, error, with_parents);
  }
  bool path_exists(const std::string& path) override { return inner_->path_exists(path); }
  bool directory_exists(const std::string& path) override { return inner_->directory_exists(path); }
  braft::DirReader* directory_reader(const std::string& path) override {
    return inner_->directory_reader(path);
  }
  bool open_snapshot(const std::string& path) override { return inner_->open_snapshot(path); }
  void close_snapshot(const std::string& path) override { inner_->close_snapshot(path); }

 private:
  static bool is_meta_draft(const std::string& path) {
    return path.substr(path.rfind('/') + 1) == "__raft_snapshot_meta.tmp";
  }

  scoped_refptr<braft::FileSystemAdaptor> inner_{braft::default_file_system()};
  std::atomic<bool> syncs_{false};
  std::atomic<bool> has_unsaved_meta_{false};
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_SYNCING_FILE_SYSTEM_H_
