#ifndef QUORUMSHIFT_BRAFT_SNAPSHOT_STORAGE_H_
#define QUORUMSHIFT_BRAFT_SNAPSHOT_STORAGE_H_

#include <braft/snapshot.h>

#include <memory>
#include <string>

#include "replica.h"
#include "snapshot_cache.h"
#include "syncing_file_system.h"

namespace quorumshift {

/// The snapshots that braft is given: braft's own storage, in whichever directory has the latest
/// one (snapshot_cache.h).
///
/// While the host has the replica, that directory is a cache of this process, because braft and its
/// state machines write and read a snapshot as files. A new snapshot is given to the host before
/// braft drops the log entries that it replaces. At a start the cache is made equal to what the
/// host holds.
///
/// braft puts its node into ERROR if a snapshot cannot be saved. So a snapshot that the storage
/// host cannot store stays in the cache alone, and the storage host keeps its older snapshot with
/// the log after it (Replica::first_needed).
class SnapshotStorage : public braft::LocalSnapshotStorage {
 public:
  SnapshotStorage() = default;
  explicit SnapshotStorage(const ReplicaUri& uri)
      : LocalSnapshotStorage(snapshot_link(uri.snapshots)), uri_(uri) {}

  int set_file_system_adaptor(braft::FileSystemAdaptor* files) override;
  int init() override;

  braft::SnapshotWriter* create() override;
  int close(braft::SnapshotWriter* writer) override;
  braft::SnapshotReader* open() override;
  int close(braft::SnapshotReader* reader) override;

  /// A snapshot that the leader sends is in the host when join() of the copier returns.
  braft::SnapshotCopier* start_to_copy_from(const std::string& uri) override;
  int close(braft::SnapshotCopier* copier) override;

  braft::SnapshotStorage* new_instance(const std::string& uri) const override;
  butil::Status gc_instance(const std::string& uri) const override;

 private:
  class Copier;

  /// Makes the cache equal to what the host holds; 0 or an errno.
  int init_cache(Store* store);
  /// Fills it from the host.
  int fetch(const SnapshotMetadata& held, Store* store);
  /// Sends the snapshot that braft's own storage has just taken to the storage host, if that has
  /// the replica. Returns 0, EIO if the node cannot continue, or EINVAL if only this one failed.
  int persist();
  int send(Store* store);

  ReplicaUri uri_;
  const scoped_refptr<SyncingFileSystem> file_system_{new SyncingFileSystem};
  std::shared_ptr<Replica> replica_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_SNAPSHOT_STORAGE_H_
