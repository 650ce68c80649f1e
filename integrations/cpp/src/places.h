// The directories of `local` and `rocksdb` storage, and the fences that stand in their place.
#ifndef QUORUMSHIFT_SRC_PLACES_H_
#define QUORUMSHIFT_SRC_PLACES_H_

#include <string>
#include <vector>

#include "quorumshift/options.h"

namespace quorumshift {

// With all three URIs, spelled as the storage host stores them.
Registration expanded(const Registration& given);
bool is_same(const Registration& one, const Registration& other);
bool is_rocksdb(const Registration& places);
// Each directory once, the log's first. None unless all are absolute, and `local` or `rocksdb`.
std::vector<std::string> directories_of(const Registration& places);
// Where OwnStorage::Means::create puts the storage of this expanded registration.
Registration new_places(const std::string& create, const Registration& registered);

// The file that keeps plain braft from starting empty at a path (storage/files/fence-text.ts).
std::string fence_text(const std::string& replica, const std::string& path);
bool is_fence_of(const std::string& replica, const std::string& path);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_PLACES_H_
