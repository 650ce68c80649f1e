#include "tombstone.h"

#include <fcntl.h>

#include <cerrno>

#include "errors.h"
#include "files.h"
#include "path_lock.h"
#include "places.h"

namespace quorumshift {
namespace {

Status needs_host(const std::string& reason) {
  return failed(kNeedsHost, "Cannot delete the replica without the storage host, because " + reason,
                "Start the storage host.");
}

// Checks what the deletion relies on, and locks the storage.
Status hold_storage(const ReplicaDirectory& directory, const Holder& holder,
                    const Registration& registered, FileDescriptor* lock) {
  if (holder.by != Holder::By::kProcess) return needs_host("this process does not own it");
  if (!directory.accepts(registered)) return needs_host("it is not registered with these URIs");
  if (!directory.is_settled_at(holder.places)) return needs_host("a migration has or moved it");
  const std::vector<std::string> paths = directories_of(holder.places);
  if (paths.empty()) return needs_host("its storage is " + holder.places.log);
  for (const std::string& path : paths) {
    if (!is_missing(path) && !is_directory(path)) return needs_host(path + " is a fence or a link");
  }
  if (has_files(paths[0])) return lock_path(paths[0], O_RDONLY | O_DIRECTORY, lock);
  return directory.has("tombstone") ? Status() : needs_host(paths[0] + " is missing or empty");
}

// It is empty, so that a full disk has room for it.
Status write_tombstone(const std::string& path) {
  const FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
  if (!file.is_open() || fsync(file.get()) != 0) return io_failed("create", path, errno);
  return make_durable(parent_of(path));
}

// No part of the storage is ever at its path. The name is that of the storage host's deletion.
Status discard(const std::string& path) {
  const std::string trash = path + ".trash-discarded";
  Status status = remove_tree(trash);
  if (status.ok() && !is_missing(path)) status = rename_beside(path, trash);
  return status.ok() ? remove_tree(trash) : status;
}

// They would refuse the next replica of this name.
Status remove_fences_and_stamps(const std::string& replica, const Registration& places) {
  Status status;
  for (const std::string& path : directories_of(places)) {
    const bool is_left = is_missing(path) || is_fence_of(replica, path);
    if (status.ok() && is_left) status = remove_tree(path + "." + kStampName);
    if (status.ok() && is_fence_of(replica, path)) status = remove_tree(path);
  }
  return status;
}

Status delete_storage(const ReplicaDirectory& directory, const Registration& registered,
                      const std::string& create) {
  const Holder holder = read_holder(directory.file("holder"));
  FileDescriptor lock;
  Status status = hold_storage(directory, holder, registered, &lock);
  if (status.ok()) status = write_tombstone(directory.file("tombstone"));
  for (const std::string& path : directories_of(holder.places)) {
    if (status.ok()) status = discard(path);
  }
  for (const Registration& places : {holder.places, registered, new_places("rocksdb", registered),
                                     new_places(create, registered)}) {
    if (status.ok()) status = remove_fences_and_stamps(directory.replica(), places);
  }
  // A copy without its record would count as a lost record.
  for (const char* name : {"watermark", "binding.copy.json", "binding.json", "holder"}) {
    if (status.ok()) status = remove_tree(directory.file(name));
  }
  return status;
}

}  // namespace

Status delete_own(const ReplicaDirectory& directory, const Registration& registered,
                  const std::string& create) {
  if (!directory.found().ok() || !directory.is_known()) return directory.found();
  if (access(directory.path().c_str(), W_OK) != 0) {
    return needs_host("this process cannot write to " + directory.path());
  }
  if (read_holder(directory.file("holder")).by == Holder::By::kHost) {
    // Taking its lock now could fail the start of the storage host.
    return needs_host("the storage host owns it");
  }
  FileDescriptor process, replica, record;
  Status status = lock_path(directory.path(), O_RDONLY | O_DIRECTORY, &process);
  if (status.ok()) status = lock_path(directory.file("lock"), O_RDONLY | O_CREAT, &replica);
  if (status.ok()) status = lock_path(directory.file("record.lock"), O_RDONLY | O_CREAT, &record);
  const bool is_storage_deleted =
      directory.has("tombstone") && !directory.has("holder") && !directory.has("binding.json");
  if (status.ok() && !is_storage_deleted) status = delete_storage(directory, registered, create);
  for (const char* name : {"claim", "registration.released.json", "registration.json"}) {
    if (status.ok()) status = remove_tree(directory.file(name));
  }
  if (status.ok()) status = rename_beside(directory.file("tombstone"), directory.file("deleted"));
  return status;
}

}  // namespace quorumshift
