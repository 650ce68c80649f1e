#include "store_log.h"

#include <braft/configuration_manager.h>
#include <braft/log_entry.h>

#include "failure.h"
#include "waiting.h"

namespace quorumshift {
namespace {

/// Null when its configuration cannot be read.
scoped_refptr<braft::LogEntry> to_braft(const Entry& entry) {
  scoped_refptr<braft::LogEntry> converted = new braft::LogEntry;
  converted->type = static_cast<braft::EntryType>(entry.type);
  converted->id = braft::LogId(entry.index, entry.term);
  butil::IOBuf payload;
  payload.append(entry.data, entry.size);
  if (entry.type != EntryType::kConfiguration) {
    converted->data.swap(payload);
  } else if (!braft::parse_configuration_meta(payload, converted.get()).ok()) {
    LOG(ERROR) << "The configuration entry " << entry.index << " cannot be read";
    return nullptr;
  }
  return converted;
}

bool add(const braft::LogEntry& entry, EntryBatch* batch) {
  butil::IOBuf configuration;
  const butil::IOBuf* payload = &entry.data;
  if (entry.type == braft::ENTRY_TYPE_CONFIGURATION) {
    const butil::Status status = braft::serialize_configuration_meta(&entry, configuration);
    if (!status.ok()) {
      LOG(ERROR) << "The configuration entry " << entry.id.index
                 << " cannot be written: " << status;
      return false;
    }
    payload = &configuration;
  }
  const auto type = static_cast<EntryType>(entry.type);
  payload->copy_to(batch->add(entry.id.term, type, payload->size()));
  return true;
}

/// 0 or an errno.
template <typename Change>
int change(const Store&, const char* action, Change make) {
  return errno_of(result_of(wait_yielding, make), action);
}

/// Blocks the worker as braft's own log does, which is faster than passing the work to a thread.
template <typename Change>
int change(const RocksDbStore&, const char* action, Change make) {
  return errno_of(make(), action);
}

Status read_entry(Store* store, int64_t index, Entry* entry) {
  if (store->cached_entry(index, entry)) return Status();
  return result_of(wait_yielding, [&] { return store->entry(index, entry); });
}

Status read_entry(RocksDbStore* store, int64_t index, Entry* entry) {
  return store->entry(index, entry);
}

}  // namespace

template <typename AnyStore>
int StoreLog<AnyStore>::init(braft::ConfigurationManager* configurations) {
  bool is_damaged = false;
  const auto add_configuration = [&](const Entry& entry) {
    const scoped_refptr<braft::LogEntry> converted = to_braft(entry);
    is_damaged = converted == nullptr;
    if (!is_damaged) configurations->add(braft::ConfigurationEntry(*converted));
    return !is_damaged;
  };
  const Status read =
      result_of(wait_yielding, [&] { return store_->read_configurations(add_configuration); });
  return is_damaged ? EINVAL : errno_of(read, "read the configurations of the log");
}

template <typename AnyStore>
braft::LogEntry* StoreLog<AnyStore>::get_entry(const int64_t index) {
  Entry entry;
  const Status status = read_entry(store_.get(), index, &entry);
  // braft asks for entries that a snapshot has replaced, to find out that it has.
  if (status.is(kOutOfRange)) return nullptr;
  if (errno_of(status, "read an entry")) return nullptr;
  const scoped_refptr<braft::LogEntry> converted = to_braft(entry);
  if (converted == nullptr) return nullptr;
  converted->AddRef();  // the caller's
  return converted.get();
}

template <typename AnyStore>
int64_t StoreLog<AnyStore>::get_term(const int64_t index) {
  if (index < store_->first_index() || index > store_->last_index()) return 0;
  return store_->term(index);
}

template <typename AnyStore>
int StoreLog<AnyStore>::append_entry(const braft::LogEntry* entry) {
  const std::vector<braft::LogEntry*> one(1, const_cast<braft::LogEntry*>(entry));
  return append_entries(one, nullptr) == 1 ? 0 : EIO;
}

template <typename AnyStore>
int StoreLog<AnyStore>::append_entries(const std::vector<braft::LogEntry*>& entries,
                                       braft::IOMetric* metric) {
  if (entries.empty()) return 0;
  const int64_t begun = butil::cpuwide_time_us();
  const int64_t first = entries.front()->id.index;
  EntryBatch batch(first);
  for (const braft::LogEntry* entry : entries) {
    if (!add(*entry, &batch)) return 0;
  }
  const int failed =
      change(*store_, "append to the log", [&] { return store_->append(std::move(batch)); });
  if (metric != nullptr) metric->append_entry_time_us += butil::cpuwide_time_us() - begun;
  if (!failed) return static_cast<int>(entries.size());
  return static_cast<int>(std::max<int64_t>(0, store_->last_index() - first + 1));
}

template <typename AnyStore>
int StoreLog<AnyStore>::truncate_prefix(const int64_t first_index_kept) {
  // braft asks for it again after a restart.
  if (first_index_kept <= store_->first_index()) return 0;
  return change(*store_, "truncate the log's beginning",
                [&] { return store_->truncate_prefix(first_index_kept); });
}

template <typename AnyStore>
int StoreLog<AnyStore>::truncate_suffix(const int64_t last_index_kept) {
  return change(*store_, "truncate the log's end",
                [&] { return store_->truncate_suffix(last_index_kept); });
}

template <typename AnyStore>
int StoreLog<AnyStore>::reset(const int64_t next_log_index) {
  return change(*store_, "reset the log", [&] { return store_->reset(next_log_index); });
}

template class StoreLog<Store>;
template class StoreLog<RocksDbStore>;

}  // namespace quorumshift
