// A node that opens its storage itself while nothing moves it.
#ifndef QUORUMSHIFT_TEST_OWN_NODE_H_
#define QUORUMSHIFT_TEST_OWN_NODE_H_

#include <quorumshift/own_storage.h>
#include <quorumshift/rocksdb_store.h>

#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "segment_log.h"

class OwnNode {
 public:
  // Waits until it is known who has the replica. The node does not give it while there is a file
  // "<link>.busy", and cannot open its storage while there is a file "<link>.broken".
  // With `has_thread`, it waits for the storage host on a thread of its own.
  quorumshift::Status open(const quorumshift::Options& options,
                           const quorumshift::OwnStorage::Means& means, bool has_thread);
  ~OwnNode() { close(); }
  void close();

  // The entry after the last one, wherever the log is then.
  quorumshift::Status append(int64_t term, const std::string& payload);
  // "process 7" or "host 7": who has the replica, and its last index.
  std::string state();

 private:
  void give();
  void take_back();
  quorumshift::Status open_own();
  int64_t last_index() const;
  quorumshift::LeftStorage describe() const;

  std::string link_;
  // Held for each call, and for the change of hands.
  std::mutex mutex_;
  SegmentLog log_;
  std::shared_ptr<quorumshift::RocksDbStore> database_;
  std::shared_ptr<quorumshift::Store> store_;
  std::unique_ptr<quorumshift::OwnStorage> own_;
  std::thread watcher_;
};

#endif  // QUORUMSHIFT_TEST_OWN_NODE_H_
