#ifndef QUORUMSHIFT_BRAFT_STORE_LOG_H_
#define QUORUMSHIFT_BRAFT_STORE_LOG_H_

#include <braft/storage.h>

#include <memory>

#include "quorumshift/rocksdb_store.h"
#include "quorumshift/store.h"

namespace quorumshift {

/// braft's log in a Store or a RocksDbStore. braft puts its node into ERROR when a call fails, or
/// acknowledges fewer entries than it was given.
template <typename AnyStore>
class StoreLog : public braft::LogStorage {
 public:
  explicit StoreLog(std::shared_ptr<AnyStore> store) : store_(std::move(store)) {}

  int init(braft::ConfigurationManager* configurations) override;

  int64_t first_log_index() override { return store_->first_index(); }
  int64_t last_log_index() override { return store_->last_index(); }
  braft::LogEntry* get_entry(const int64_t index) override;
  int64_t get_term(const int64_t index) override;

  int append_entry(const braft::LogEntry* entry) override;
  int append_entries(const std::vector<braft::LogEntry*>& entries,
                     braft::IOMetric* metric) override;

  int truncate_prefix(const int64_t first_index_kept) override;
  int truncate_suffix(const int64_t last_index_kept) override;
  int reset(const int64_t next_log_index) override;

  /// Never called: LogStorage is what braft knows.
  braft::LogStorage* new_instance(const std::string&) const override { return nullptr; }

 private:
  const std::shared_ptr<AnyStore> store_;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_BRAFT_STORE_LOG_H_
