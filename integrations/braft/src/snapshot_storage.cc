#include "snapshot_storage.h"

#include "durable.h"
#include "failure.h"
#include "removal.h"
#include "snapshot_files.h"
#include "waiting.h"

namespace quorumshift {
namespace {

/// A database syncs a truncation, so the snapshot that allows it must be durable first. 0 or EIO.
int sync_latest(const std::string& directory) {
  const int64_t index = latest_snapshot(directory);
  const auto sync = [&] {
    return sync_files(directory + "/" + snapshot_name(index)) == 0 && sync_path(directory) == 0;
  };
  return index == 0 || result_of(wait_yielding, sync) ? 0 : EIO;
}

}  // namespace

/// braft's own copier, and then the host.
class SnapshotStorage::Copier : public braft::SnapshotCopier {
 public:
  Copier(SnapshotStorage* storage, braft::SnapshotCopier* files)
      : storage_(storage), files_(files) {}

  void cancel() override { files_->cancel(); }

  void join() override {
    files_->join();
    if (!files_->ok()) {
      set_error(files_->error_code(), "%s", files_->error_cstr());
    } else if (storage_->file_system_->has_unsaved_meta()) {
      // braft would load the previous snapshot in place of this one.
      set_error(EIO, "the meta file of the snapshot could not be written");
    } else if (const int failed = storage_->persist()) {
      set_error(failed, "the snapshot could not be stored");
    }
  }

  braft::SnapshotReader* get_reader() override { return files_->get_reader(); }
  braft::SnapshotCopier* files() const { return files_; }

 private:
  SnapshotStorage* storage_;
  braft::SnapshotCopier* files_;
};

int SnapshotStorage::set_file_system_adaptor(braft::FileSystemAdaptor* files) {
  if (files == nullptr) return -1;
  file_system_->wrap(files);
  return 0;
}

int SnapshotStorage::init() {
  LocalSnapshotStorage::set_file_system_adaptor(file_system_.get());
  if (const int failed = errno_of(Replica::share(uri_, &replica_), "open the replica")) {
    return failed;
  }
  const Replica::Call call(replica_.get());
  const std::string directory = replica_->snapshots();
  if (directory.empty()) {
    LOG(ERROR) << "The replica was registered without a snapshot directory, so it cannot have a "
               << "snapshot_uri";
    return EINVAL;
  }
  replica_->use_snapshots();
  for (const std::string& path : {uri_.snapshots, directory}) {
    if (const int failed = make_directory(path)) return failed;
  }
  if (const int failed = point_snapshots(uri_.snapshots, directory)) return failed;
  if (call.store() != nullptr) {
    return result_of(wait_yielding, [&] { return init_cache(call.store()); });
  }
  // The last process may have been killed before it synced the snapshot.
  if (call.has_database() && sync_latest(directory) != 0) return EIO;
  keep_only_snapshot(uri_.snapshots, 0);
  return LocalSnapshotStorage::init();
}

int SnapshotStorage::init_cache(Store* store) {
  SnapshotMetadata held;
  const bool is_there = store->latest_snapshot(&held);
  // One that the host never got has replaced nothing in the log.
  const int64_t index = is_there ? held.last_included_index : 0;
  const bool is_cached = keep_only_snapshot(uri_.snapshots, index);
  if (const int failed = LocalSnapshotStorage::init()) return failed;
  return is_there && !is_cached ? fetch(held, store) : 0;
}

braft::SnapshotWriter* SnapshotStorage::create() {
  const Replica::Call call(replica_.get(), wait_under_lock);
  file_system_->set_syncs(call.has_database());
  braft::SnapshotWriter* writer = LocalSnapshotStorage::create();
  if (writer != nullptr) replica_->gate()->pin();
  return writer;
}

int SnapshotStorage::close(braft::SnapshotWriter* writer) {
  const bool is_whole = writer->ok();
  // 0 unless braft takes the snapshot for a success.
  const int64_t index = static_cast<braft::LocalSnapshotWriter*>(writer)->snapshot_index();
  int failed = LocalSnapshotStorage::close(writer);
  // braft reports no failure to write the meta file, and would then truncate the log.
  const std::string path = snapshot_link(uri_.snapshots) + "/" + snapshot_name(index);
  if (!failed && index != 0 && !file_system_->directory_exists(path)) {
    LOG(ERROR) << "The snapshot " << path << " was not stored, so the log is kept. Check the disk "
               << "and its free space, and restart the node";
    failed = EIO;
  }
  if (!failed && is_whole && persist() == EIO) failed = EIO;
  replica_->gate()->unpin();
  return failed;
}

braft::SnapshotReader* SnapshotStorage::open() {
  const Replica::Call call(replica_.get());
  braft::SnapshotReader* reader = LocalSnapshotStorage::open();
  if (reader != nullptr) replica_->gate()->pin();
  return reader;
}

int SnapshotStorage::close(braft::SnapshotReader* reader) {
  const int failed = LocalSnapshotStorage::close(reader);
  replica_->gate()->unpin();
  return failed;
}

braft::SnapshotCopier* SnapshotStorage::start_to_copy_from(const std::string& uri) {
  const Replica::Call call(replica_.get(), wait_under_lock);
  file_system_->set_syncs(call.has_database());
  braft::SnapshotCopier* files = LocalSnapshotStorage::start_to_copy_from(uri);
  if (files == nullptr) return nullptr;
  replica_->gate()->pin();
  return new Copier(this, files);
}

int SnapshotStorage::close(braft::SnapshotCopier* copier) {
  LocalSnapshotStorage::close(static_cast<Copier*>(copier)->files());
  delete copier;
  replica_->gate()->unpin();
  return 0;
}

int SnapshotStorage::persist() {
  const Replica::Call call(replica_.get());
  if (call.store() == nullptr) return 0;
  return result_of(wait_yielding, [&] { return send(call.store()); });
}

int SnapshotStorage::send(Store* store) {
  braft::SnapshotReader* reader = LocalSnapshotStorage::open();
  if (reader == nullptr) {
    LOG(ERROR) << "The snapshot in " << uri_.snapshots << " cannot be opened";
    return EIO;
  }
  Snapshot snapshot;
  int failed = describe_snapshot(reader, &snapshot);
  SnapshotMetadata held;
  const bool is_held = !failed && store->latest_snapshot(&held) &&
                       held.last_included_index == snapshot.metadata.last_included_index;
  if (!failed && !is_held &&
      (sync_files(reader->get_path()) != 0 ||
       errno_of(store->write_snapshot(snapshot, reader->get_path()), "store the snapshot") != 0)) {
    failed = store->failure().ok() ? EINVAL : EIO;
    LOG_IF(ERROR, failed == EINVAL)
        << "The log of " << uri_.options.cluster << "/" << uri_.options.member
        << " keeps growing until the storage host can store a snapshot";
  }
  LocalSnapshotStorage::close(reader);
  return failed;
}

int SnapshotStorage::fetch(const SnapshotMetadata& held, Store* store) {
  LOG(INFO) << "Reading the snapshot of entry " << held.last_included_index
            << " from the storage host into " << uri_.snapshots;
  braft::SnapshotWriter* writer = LocalSnapshotStorage::create();
  if (writer == nullptr) return EIO;
  Snapshot snapshot;
  const Status status = store->read_snapshot(writer->get_path(), &snapshot);
  const int failed = errno_of(status, "read the snapshot");
  if (failed || !describe_to(snapshot, writer)) {
    writer->set_error(EIO, "the snapshot was not read");
  }
  const bool is_whole = writer->ok();
  const int closed = LocalSnapshotStorage::close(writer);
  return is_whole ? closed : EIO;
}

braft::SnapshotStorage* SnapshotStorage::new_instance(const std::string& uri) const {
  ReplicaUri parsed;
  std::string problem;
  if (!parse_replica_uri(uri, &parsed, &problem)) {
    LOG(ERROR) << problem;
    return nullptr;
  }
  if (parsed.snapshots.empty()) {
    LOG(ERROR) << "Cannot keep snapshots of \"quorumshift://" << uri
               << "\" without a directory for their files. Add &snapshots=<directory>";
    return nullptr;
  }
  return new SnapshotStorage(parsed);
}

butil::Status SnapshotStorage::gc_instance(const std::string& uri) const {
  return remove_replica(uri, StoragePart::kSnapshot);
}

}  // namespace quorumshift
