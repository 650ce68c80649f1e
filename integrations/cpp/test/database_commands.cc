#include <quorumshift/rocksdb_store.h>
#include <rocksdb/c.h>

#include "commands.h"

using quorumshift::Entry;
using quorumshift::EntryBatch;
using quorumshift::EntryType;
using quorumshift::RocksDbStore;
using quorumshift::Status;

namespace {

std::shared_ptr<RocksDbStore> store;
// Stores that stay open while the commands go to another one.
std::vector<std::shared_ptr<RocksDbStore>> idle;

// As in test/integrations/cpp/rocksdb-turns.ts.
std::string payload_of(int64_t index, int64_t term, size_t size) {
  std::string payload = std::to_string(index) + "/" + std::to_string(term) + ";";
  while (payload.size() < size) payload += payload;
  return payload.substr(0, size);
}

// first, count, term, size of each payload
Status append(const Words& words) {
  EntryBatch batch(std::stoll(words[2]));
  const int64_t term = std::stoll(words[4]);
  for (int left = std::stoi(words[3]); left > 0; --left) {
    batch.add(term, EntryType::kData,
              payload_of(batch.last_index() + 1, term, std::stoul(words[5])));
  }
  return store->append(std::move(batch));
}

// The first index, term and vote, and then each entry's term and size, with "?" if it is unusual.
std::string dump() {
  const auto meta = store->metadata();
  std::string said = "ok " + std::to_string(store->first_index()) + " " +
                     std::to_string(meta.term) + ":" + meta.voted_for;
  for (int64_t index = store->first_index(); index <= store->last_index(); ++index) {
    Entry entry;
    const Status status = store->entry(index, &entry);
    if (!status.ok()) return status.text();
    said += " " + std::to_string(store->term(index)) + ":" + std::to_string(entry.size);
    if (std::string(entry.data, entry.size) != payload_of(index, entry.term, entry.size))
      said += "?";
  }
  return said;
}

// Writes one key as another program would, with RocksDB's defaults and these options.
std::string write_foreign(const std::string& path, const std::string& settings) {
  char* error = nullptr;
  rocksdb_options_t* options = rocksdb_options_create();
  rocksdb_writeoptions_t* how = rocksdb_writeoptions_create();
  rocksdb_get_options_from_string(options, settings.c_str(), options, &error);
  if (rocksdb_t* db = rocksdb_open(options, path.c_str(), &error)) {
    rocksdb_put(db, how, "key", 3, "value", 5, &error);
    rocksdb_close(db);
  }
  rocksdb_writeoptions_destroy(how);
  rocksdb_options_destroy(options);
  return error == nullptr ? "ok" : error;
}

}  // namespace

std::string run_database_command(const Words& words) {
  const std::string &command = words[1], second = words.size() > 3 ? words[3] : "";
  if (command == "open") return RocksDbStore::open({words[2], second}, &store).text();
  if (command == "create") return RocksDbStore::create(words[2]).text();
  if (command == "write-foreign") return write_foreign(words[2], second);
  if (command == "append") return append(words).text();
  if (command == "dump") return dump();
  if (command == "flush") return store->flush().text();
  if (command == "set-aside") {
    idle.push_back(std::move(store));
    return "ok";
  }
  if (command == "close") {
    store = nullptr;
    return "ok";
  }
  const int64_t number = std::stoll(words[2]);
  if (command == "truncate-prefix") return store->truncate_prefix(number).text();
  if (command == "truncate-suffix") return store->truncate_suffix(number).text();
  if (command == "reset") return store->reset(number).text();
  return command == "vote" ? store->save_vote(number, second).text() : "unknown command";
}
