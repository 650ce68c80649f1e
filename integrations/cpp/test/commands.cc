#include "commands.h"

#include <quorumshift/store.h>

#include <functional>
#include <map>
#include <memory>
#include <mutex>

#include "own_node.h"

using quorumshift::Entry;
using quorumshift::EntryBatch;
using quorumshift::EntryType;
using quorumshift::Options;
using quorumshift::Snapshot;
using quorumshift::SnapshotFile;
using quorumshift::Status;
using quorumshift::Store;

namespace {

// Stores, and nodes with their own storage, by the names that the test gives them.
std::mutex mutex;
std::map<std::string, std::shared_ptr<Store>> stores;
std::map<std::string, std::shared_ptr<OwnNode>> nodes;

std::shared_ptr<OwnNode> node_of(const std::string& name) {
  std::lock_guard<std::mutex> lock(mutex);
  return nodes.at(name);
}

std::shared_ptr<Store> store_of(const std::string& name) {
  std::lock_guard<std::mutex> lock(mutex);
  return stores.at(name);
}

std::string answer(const Status& status, const std::string& said = "") {
  if (!status.ok()) return status.text();
  return said.empty() ? "ok" : "ok " + said;
}

// Of an entry that a test has not given another: padded to this size.
std::string payload_of(int64_t index, int64_t term, size_t size) {
  std::string payload = "entry " + std::to_string(index) + " of term " + std::to_string(term);
  if (payload.size() < size) payload.resize(size, 'x');
  return payload;
}

std::string text_of(const Entry& entry) {
  const std::string payload(entry.data, entry.size);
  const bool is_usual = payload == payload_of(entry.index, entry.term, entry.size);
  return std::to_string(entry.index) + ":" + std::to_string(entry.term) + ":" +
         std::to_string(static_cast<int>(entry.type)) + ":" + (is_usual ? "usual" : payload);
}

// store, socket, cluster/member, append timeout, open timeout, recent bytes,
// "own", "shared" or "whole-tree"
std::string open(const Words& words) {
  Options options;
  options.socket = words[2];
  options.cluster = words[3].substr(0, words[3].find('/'));
  options.member = words[3].substr(words[3].find('/') + 1);
  options.append_timeout = std::chrono::milliseconds(std::stoi(words[4]));
  options.open_timeout = std::chrono::milliseconds(std::stoi(words[5]));
  options.recent_bytes = static_cast<size_t>(std::stoul(words[6]));
  options.whole_tree = words[7] == "whole-tree";
  if (words.size() > 8) {
    auto registration = std::make_shared<quorumshift::Registration>();
    registration->log = words[8];
    registration->create = true;
    options.registration = registration;
  }
  std::shared_ptr<Store> store;
  const Status status =
      words[7] == "shared" ? Store::share(options, &store) : Store::open(options, &store);
  if (!status.ok()) return answer(status);
  std::lock_guard<std::mutex> lock(mutex);
  stores[words[1]] = store;
  return answer(status);
}

// node, socket, cluster/member, uri, link, [Means::create | meta uri, snapshot uri]
std::string open_node(const Words& words) {
  auto registration = std::make_shared<quorumshift::Registration>();
  registration->log = words[4];
  if (words.size() > 7) {
    registration->meta = words[6];
    registration->snapshot = words[7];
  }
  registration->create = true;
  Options options;
  options.socket = words[2];
  options.cluster = words[3].substr(0, words[3].find('/'));
  options.member = words[3].substr(words[3].find('/') + 1);
  options.registration = registration;
  options.exclusive = true;
  quorumshift::OwnStorage::Means means = {words[5], {"local"}};
  means.takes_back = words[0] != "open-node";
  if (means.takes_back) means.formats = quorumshift::RocksDbStore::formats();
  if (words.size() == 7) {
    means.create = words[6];
    means.retry_for = std::chrono::milliseconds(1);
  }
  if (words[0] == "remove-node")
    return answer(quorumshift::OwnStorage::remove(options, means, "a test"));
  const auto node = std::make_shared<OwnNode>();
  {
    std::lock_guard<std::mutex> lock(mutex);
    nodes[words[1]] = node;
  }
  const bool has_thread = words[0] != "open-capable-node";
  const Status status = node->open(options, means, has_thread);
  return answer(status, status.ok() ? node->state() : "");
}

std::string close_node(const Words& words) {
  std::lock_guard<std::mutex> lock(mutex);
  nodes.erase(words[1]);
  return "ok";
}

// node, index: the next one, [size of the payload]
std::string append_to_node(const Words& words) {
  const int64_t index = std::stoll(words[2]);
  const size_t size = words.size() > 3 ? std::stoul(words[3]) : 0;
  return answer(node_of(words[1])->append(1, payload_of(index, 1, size)));
}

// socket, cluster/member, reason
std::string remove(const Words& words) {
  Options options;
  options.socket = words[1];
  options.cluster = words[2].substr(0, words[2].find('/'));
  options.member = words[2].substr(words[2].find('/') + 1);
  return answer(Store::remove(options, words[3]));
}

// store, first, last, term, size of each payload, type
EntryBatch batch_of(const Words& words) {
  EntryBatch batch(std::stoll(words[2]));
  const int64_t last = std::stoll(words[3]), term = std::stoll(words[4]);
  const auto type = static_cast<EntryType>(std::stoi(words[6]));
  while (batch.last_index() < last) {
    const std::string payload =
        type == EntryType::kNoOp
            ? ""
            : payload_of(batch.last_index() + 1, term, static_cast<size_t>(std::stoul(words[5])));
    batch.add(term, type, payload);
  }
  return batch;
}

// store, first, last
std::string read(const Words& words) {
  std::string said;
  const auto visit = [&](const Entry& entry) {
    said += (said.empty() ? "" : " ") + text_of(entry);
    return true;
  };
  Store& store = *store_of(words[1]);
  if (words[0] == "configurations") return answer(store.read_configurations(visit), said);
  return answer(store.read(std::stoll(words[2]), std::stoll(words[3]), visit), said);
}

// store, index, term, directory, files
std::string write_snapshot(const Words& words) {
  Snapshot snapshot;
  snapshot.metadata.last_included_index = std::stoll(words[2]);
  snapshot.metadata.last_included_term = std::stoll(words[3]);
  snapshot.metadata.peers = {"127.0.0.1:8300:0"};
  snapshot.metadata.auxiliary["id"] = words[2];
  for (size_t i = 5; i < words.size(); ++i) {
    snapshot.files.push_back(SnapshotFile{words[i], "about " + words[i]});
  }
  return answer(store_of(words[1])->write_snapshot(snapshot, words[4]));
}

std::string text_of(const Snapshot& snapshot) {
  const quorumshift::SnapshotMetadata& metadata = snapshot.metadata;
  std::string said = std::to_string(metadata.last_included_index) + ":" +
                     std::to_string(metadata.last_included_term);
  for (const std::string& peer : metadata.peers) said += " peer=" + peer;
  for (const auto& value : metadata.auxiliary) said += " " + value.first + "=" + value.second;
  for (const SnapshotFile& file : snapshot.files) {
    said += " " + file.path + (file.user_metadata == "about " + file.path ? "" : "?");
  }
  return said;
}

std::string read_snapshot(const Words& words) {
  Snapshot snapshot;
  const Status status = store_of(words[1])->read_snapshot(words[2], &snapshot);
  return answer(status, text_of(snapshot));
}

std::string latest_snapshot(const Words& words) {
  Snapshot snapshot;
  const bool is_there = store_of(words[1])->latest_snapshot(&snapshot.metadata);
  return is_there ? "ok " + text_of(snapshot) : "ok none";
}

std::string metadata(const Words& words) {
  const Store::Metadata found = store_of(words[1])->metadata();
  std::string said = std::to_string(found.term) + ":" + found.voted_for;
  for (const auto& value : found.auxiliary) said += " " + value.first + "=" + value.second;
  return "ok " + said;
}

std::string entry(const Words& words) {
  Entry found;
  const Status status = store_of(words[1])->entry(std::stoll(words[2]), &found);
  return answer(status, status.ok() ? text_of(found) : "");
}

using Command = std::function<std::string(const Words&)>;

const std::map<std::string, Command>& commands() {
  const auto number = [](const Words& words) { return std::stoll(words[2]); };
  static const std::map<std::string, Command> all = {
      {"open", open},
      {"delete", remove},
      {"open-node", open_node},
      {"open-capable-node", open_node},
      {"open-threaded-node", open_node},
      {"remove-node", open_node},
      {"close-node", close_node},
      {"fail-sync", fail_sync},
      {"hang-syncs", hang_syncs},
      {"database", run_database_command},
      {"append-to-node", append_to_node},
      {"node", [](const Words& w) { return "ok " + node_of(w[1])->state(); }},
      {"read", read},
      {"configurations", read},
      {"entry", entry},
      {"metadata", metadata},
      {"write-snapshot", write_snapshot},
      {"read-snapshot", read_snapshot},
      {"latest-snapshot", latest_snapshot},
      {"append", [](const Words& w) { return answer(store_of(w[1])->append(batch_of(w))); }},
      {"replace",
       [](const Words& w) { return answer(store_of(w[1])->replace_suffix(batch_of(w))); }},
      {"truncate-prefix",
       [=](const Words& w) { return answer(store_of(w[1])->truncate_prefix(number(w))); }},
      {"truncate-suffix",
       [=](const Words& w) { return answer(store_of(w[1])->truncate_suffix(number(w))); }},
      {"reset", [=](const Words& w) { return answer(store_of(w[1])->reset(number(w))); }},
      {"range",
       [](const Words& w) {
         const std::shared_ptr<Store> store = store_of(w[1]);
         return "ok " + std::to_string(store->first_index()) + ".." +
                std::to_string(store->last_index());
       }},
      {"term",
       [=](const Words& w) { return "ok " + std::to_string(store_of(w[1])->term(number(w))); }},
      {"vote",
       [=](const Words& w) {
         return answer(store_of(w[1])->save_vote(number(w), w.size() > 3 ? w[3] : ""));
       }},
      {"set",
       [](const Words& w) { return answer(store_of(w[1])->save_auxiliary({{w[2], w[3]}})); }},
      {"remove", [](const Words& w) { return answer(store_of(w[1])->save_auxiliary({}, {w[2]})); }},
      {"failure", [](const Words& w) { return answer(store_of(w[1])->failure()); }},
      {"close",
       [](const Words& w) {
         store_of(w[1])->close();
         return std::string("ok");
       }},
  };
  return all;
}

}  // namespace

void close_stores() {
  hang_syncs({});
  std::lock_guard<std::mutex> lock(mutex);
  for (const auto& store : stores) store.second->close();
  for (const auto& node : nodes) node.second->close();
}

std::string run_command(const Words& words) {
  return commands().at(words[0])(words);
}
