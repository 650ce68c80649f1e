#include "log_storage.h"

#include <butil/logging.h>

#include "failure.h"
#include "removal.h"

namespace quorumshift {

int LogStorage::init(braft::ConfigurationManager* configurations) {
  const int failed = errno_of(Replica::share(uri_, &replica_), "open the replica");
  return failed ? failed : replica_->open_log(configurations);
}

braft::LogEntry* LogStorage::get_entry(const int64_t index) {
  return Replica::Call(replica_.get()).log()->get_entry(index);
}

int LogStorage::append_entry(const braft::LogEntry* entry) {
  return Replica::Call(replica_.get()).log()->append_entry(entry);
}

int LogStorage::append_entries(const std::vector<braft::LogEntry*>& entries,
                               braft::IOMetric* metric) {
  return Replica::Call(replica_.get()).log()->append_entries(entries, metric);
}

int LogStorage::truncate_prefix(const int64_t first_index_kept) {
  const Replica::Call call(replica_.get());
  return call.log()->truncate_prefix(replica_->first_needed(first_index_kept));
}

int LogStorage::truncate_suffix(const int64_t last_index_kept) {
  return Replica::Call(replica_.get()).log()->truncate_suffix(last_index_kept);
}

int LogStorage::reset(const int64_t next_log_index) {
  return Replica::Call(replica_.get()).log()->reset(next_log_index);
}

braft::LogStorage* LogStorage::new_instance(const std::string& uri) const {
  ReplicaUri parsed;
  std::string problem;
  if (parse_replica_uri(uri, &parsed, &problem)) return new LogStorage(parsed);
  LOG(ERROR) << problem;
  return nullptr;
}

butil::Status LogStorage::gc_instance(const std::string& uri) const {
  return remove_replica(uri, StoragePart::kLog);
}

}  // namespace quorumshift
