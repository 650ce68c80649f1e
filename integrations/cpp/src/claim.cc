#include "claim.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>

#include "errors.h"
#include "files.h"
#include "path_lock.h"
#include "places.h"
#include "quorumshift/rocksdb_store.h"

namespace quorumshift {
namespace {

// What the families leave in a directory that is a whole instance.
const char* const kInstanceFiles[] = {"db/quorumshift-vote", "raft.db", "wal/wal-meta.db",
                                      "quorumshift-staging.json", kStampName};
// braft's log_meta of a log that begins at 1: the length of a LogPBMeta, and the message.
const char kEmptyLogMeta[] = {0, 0, 0, 2, 8, 1};

bool is_vacant(const std::string& path) {
  struct stat about;
  if (lstat(path.c_str(), &about) != 0) return errno == ENOENT || errno == ENOTDIR;
  return S_ISDIR(about.st_mode) && access(path.c_str(), R_OK) == 0 && !has_files(path);
}

bool has_text(const std::string& path, const std::string& text) {
  std::string found;
  return read_file(path, &found, text.size()).ok() && found == text;
}

// Whoever made the directories may not have synced their names.
Status make_reachable(const std::string& path) {
  Status status = make_directories(path);
  for (std::string above = path; status.ok() && above != "/";) {
    above = parent_of(above);
    if (access(above.c_str(), R_OK | W_OK) == 0) status = make_durable(above);
  }
  return status;
}

class Creation {
 public:
  Creation(const ReplicaDirectory& directory, const Registration& registered,
           const Registration& places)
      : directory_(directory),
        registered_(registered),
        places_(places),
        claim_(claim_text(places, registered)),
        stamp_(R"({"format":"quorumshift-generation/1","replica":")" + directory.replica() +
               "\",\"generation\":0}\n"),
        storage_(directories_of(places)),
        fenced_(is_same(places, registered) ? Paths() : directories_of(registered)) {}

  bool was_interrupted() const { return has_text(directory_.file("claim"), claim_); }

  // Changes nothing.
  Status check() const {
    Paths paths = storage_;
    paths.insert(paths.end(), fenced_.begin(), fenced_.end());
    for (const std::string& path : paths) {
      const auto is_within = [&](const std::string& other) {
        return (other + "/").rfind(path + "/", 0) == 0;
      };
      if (std::count_if(paths.begin(), paths.end(), is_within) > 1) {
        return invalid_argument(path + " contains another directory of the same replica");
      }
      Status status = directory_.require_below_roots(path);
      if (status.ok()) status = require_vacant(path);
      if (status.ok()) status = require_vacant(path + ".quorumshift-host");
      if (!status.ok()) return status;
    }
    Status status = require_vacant(path_of(new_places("rocksdb", registered_).log));
    for (const char* name : kInstanceFiles) {
      if (status.ok()) status = require_vacant(parent_of(path_of(registered_.log)) + "/" + name);
    }
    return status;
  }

  Status run() const {
    Status status = replace_file(directory_.file("claim"), claim_);
    for (const std::string& path : fenced_) {
      if (status.ok()) status = fence(path);
    }
    if (status.ok() && !is_own(storage_[0])) status = make_log(storage_[0]);
    for (const std::string& path : storage_) {
      if (status.ok()) status = make_reachable(path);
    }
    if (status.ok()) status = rename_beside(directory_.file("claim"), directory_.file("holder"));
    return status;
  }

 private:
  using Paths = std::vector<std::string>;

  bool is_own(const std::string& path) const {
    return has_text(path + "/" + kStampName, stamp_) ||
           has_text(path, fence_text(directory_.replica(), path));
  }

  Status require_vacant(const std::string& path) const {
    if (is_vacant(path) || (was_interrupted() && is_own(path))) return Status();
    return failed("instance.not-empty",
                  "Cannot create " + directory_.replica() + ", because " + path +
                      " is a fence, a link or has data, and the state directory has no record of "
                      "this replica",
                  "Correct the name or the path, or restore the state directory. To start empty, "
                  "remove the node from its group and move its files aside.");
  }

  Status fence(const std::string& path) const {
    if (is_directory(path) && rmdir(path.c_str()) != 0) return io_failed("remove", path, errno);
    const Status status = make_directories(parent_of(path));
    return status.ok() ? replace_file(path, fence_text(directory_.replica(), path)) : status;
  }

  Status make_log(const std::string& path) const {
    // Another replica may have been given the same path. Only one of the two renames succeeds.
    std::string name = directory_.replica();
    name[name.find('/')] = '+';
    const std::string draft = path + ".quorumshift-new-" + name;
    Status status = remove_tree(draft);
    if (status.ok()) status = make_directories(draft);
    if (!status.ok()) return status;
    status = is_rocksdb(places_)
                 ? RocksDbStore::create(draft)
                 : replace_file(draft + "/log_meta", {kEmptyLogMeta, sizeof kEmptyLogMeta});
    if (status.ok()) status = replace_file(draft + "/" + kStampName, stamp_);
    return status.ok() ? rename_beside(draft, path) : status;
  }

  const ReplicaDirectory& directory_;
  const Registration registered_, places_;
  const std::string claim_, stamp_;
  const Paths storage_, fenced_;
};

}  // namespace

Status claim_if_new(const ReplicaDirectory& directory, const Registration& registered,
                    const std::string& create, bool* is_created) {
  const Registration places = new_places(create, registered);
  if (directories_of(places).empty() || directories_of(registered).empty()) {
    return invalid_argument("Cannot create \"" + create + "\" for " + registered.log +
                            ": both must be local or rocksdb, and paths must be absolute");
  }
  const std::string log = path_of(registered.log);
  if (!directory.found().ok()) return is_vacant(log) ? directory.found() : Status();
  const Creation creation(directory, registered, places);
  if (directory.is_known() || (has_files(log) && !creation.was_interrupted())) return Status();
  if (is_rocksdb(places) && RocksDbStore::formats().empty()) {
    return invalid_argument("Cannot create rocksdb in a build without QUORUMSHIFT_ROCKSDB");
  }
  FileDescriptor lock;
  Status status = make_reachable(directory.path());
  if (status.ok()) status = lock_path(directory.file("lock"), O_RDONLY | O_CREAT, &lock);
  if (!status.ok() || directory.is_known()) return status;
  status = creation.check();
  if (status.ok()) status = creation.run();
  *is_created = status.ok();
  return status;
}

}  // namespace quorumshift
