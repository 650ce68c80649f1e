// Small files and directories, durable changes to them, and their errors.
#ifndef QUORUMSHIFT_SRC_FILES_H_
#define QUORUMSHIFT_SRC_FILES_H_

#include <string>

#include "quorumshift/status.h"

namespace quorumshift {

// As in storage/binding/record/generation-stamp.ts.
constexpr char kStampName[] = "quorumshift-generation.json";

bool is_missing(const std::string& path);
// False for a symbolic link.
bool is_directory(const std::string& path);
// Whether the directory has more than a generation stamp in it.
bool has_files(const std::string& path);
std::string parent_of(const std::string& path);
// Whether the process can open so many more files.
bool has_descriptors(int count);
// Stops reading once it has more than `enough` bytes.
Status read_file(const std::string& path, std::string* bytes, size_t enough = std::string::npos);
// Syncs a file, or the names in a directory.
Status make_durable(const std::string& path);
// A crash leaves the old or the new content.
Status replace_file(const std::string& path, const std::string& bytes);
// These are durable too. A removal accepts a missing path, and follows no symbolic link.
Status make_directories(const std::string& path);
Status rename_beside(const std::string& from, const std::string& to);
Status remove_tree(const std::string& path);

Status damaged(const std::string& path, const std::string& reason);
Status newer_format(const std::string& path, const std::string& found);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_FILES_H_
