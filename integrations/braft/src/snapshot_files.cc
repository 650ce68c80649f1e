#include "snapshot_files.h"

#include <butil/file_util.h>
#include <butil/files/dir_reader_posix.h>
#include <butil/files/file_enumerator.h>
#include <butil/logging.h>
#include <sys/stat.h>

#include <cinttypes>
#include <cstdio>
#include <set>

#include "durable.h"

namespace quorumshift {

std::string snapshot_name(int64_t last_included_index) {
  char name[64];
  snprintf(name, sizeof name, "snapshot_%020" PRId64, last_included_index);
  return name;
}

int describe_snapshot(braft::SnapshotReader* reader, Snapshot* snapshot) {
  braft::SnapshotMeta meta;
  if (reader->load_meta(&meta) != 0) return EIO;
  snapshot->metadata.last_included_index = meta.last_included_index();
  snapshot->metadata.last_included_term = meta.last_included_term();
  snapshot->metadata.peers.assign(meta.peers().begin(), meta.peers().end());
  snapshot->metadata.old_peers.assign(meta.old_peers().begin(), meta.old_peers().end());
  std::vector<std::string> names;
  reader->list_files(&names);
  for (const std::string& name : names) {
    braft::LocalFileMeta about;
    SnapshotFile file;
    file.path = name;
    if (reader->get_file_meta(name, &about) == 0) about.SerializeToString(&file.user_metadata);
    snapshot->files.push_back(std::move(file));
  }
  return 0;
}

bool describe_to(const Snapshot& snapshot, braft::SnapshotWriter* writer) {
  for (const SnapshotFile& file : snapshot.files) {
    braft::LocalFileMeta about;
    if (!about.ParseFromString(file.user_metadata)) return false;
    if (writer->add_file(file.path, &about) != 0) return false;
  }
  braft::SnapshotMeta meta;
  meta.set_last_included_index(snapshot.metadata.last_included_index);
  meta.set_last_included_term(snapshot.metadata.last_included_term);
  for (const std::string& peer : snapshot.metadata.peers) meta.add_peers(peer);
  for (const std::string& peer : snapshot.metadata.old_peers) meta.add_old_peers(peer);
  return writer->save_meta(meta) == 0;
}

int sync_files(const std::string& directory) {
  using Files = butil::FileEnumerator;
  Files entries(butil::FilePath(directory), true,
                Files::FILES | Files::DIRECTORIES | Files::SHOW_SYM_LINKS);
  for (std::string path; !(path = entries.Next().value()).empty();) {
    const mode_t mode = entries.GetInfo().stat().st_mode;
    if (!S_ISREG(mode) && !S_ISDIR(mode)) continue;
    if (const int failed = sync_path(path)) return failed;
  }
  return sync_path(directory);
}

namespace {

// braft does not sync this file: after a power loss it may be empty.
bool is_readable(const std::string& snapshot) {
  braft::LocalSnapshotMetaTable table;
  const std::string path = snapshot + "/__raft_snapshot_meta";
  return table.load_from_file(braft::default_file_system(), path) == 0 && table.has_meta();
}

}  // namespace

bool keep_only_snapshot(const std::string& directory, int64_t last_included_index) {
  const std::string prefix = "snapshot_", kept = snapshot_name(last_included_index);
  std::set<std::string> others;
  bool is_there = false;
  butil::DirReaderPosix reader(directory.c_str());
  while (reader.IsValid() && reader.Next()) {
    const std::string name = reader.name();
    if (name == kept && is_readable(directory + "/" + name)) {
      is_there = true;
    } else if (name.compare(0, prefix.size(), prefix) == 0) {
      others.insert(name);
    }
  }
  for (const std::string& name : others) {
    butil::DeleteFile(butil::FilePath(directory + "/" + name), true);
  }
  return is_there;
}

}  // namespace quorumshift
