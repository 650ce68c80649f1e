// Takes the place of src/rocksdb/ in a build without it, so that callers need no conditions.
#include "errors.h"
#include "quorumshift/rocksdb_store.h"

#ifndef QUORUMSHIFT_ROCKSDB
namespace quorumshift {

std::vector<std::string> RocksDbStore::formats() {
  return {};
}

Status RocksDbStore::open(const Options& options, std::shared_ptr<RocksDbStore>*) {
  return failed("client.needs-host", "Cannot open " + options.directory + " without RocksDB",
                "Build the program with -DQUORUMSHIFT_ROCKSDB=ON, or use the storage host.");
}

Status RocksDbStore::create(const std::string& directory) {
  return open({directory, ""}, nullptr);
}

void RocksDbStore::set_write_buffer_budget(uint64_t) {}

}  // namespace quorumshift
#endif
