// Many groups with one voter each, which count their entries. It answers each line of its input
// with one number, or exits with 1:
//
//   start GROUPS         the sum of their counts, once all have applied their logs
//   commit ROUNDS BYTES  the median of the microseconds in which every group commits one entry
//   snapshot ROUNDS      the CPU microseconds of one commit and one snapshot of every group
//   delete               stops the groups and calls gc_raft_data
//   cpu                  the CPU microseconds so far
#include <braft/raft.h>
#include <braft/storage.h>
#include <braft/util.h>
#include <brpc/server.h>
#include <gflags/gflags.h>
#include <quorumshift/braft.h>

#include <algorithm>
#include <ctime>
#include <deque>
#include <fstream>
#include <iostream>

DEFINE_string(peer, "127.0.0.1:8101:0", "address of this process");
DEFINE_string(data, "./data", "directory; each group has one of its own in it");
DEFINE_string(parameters, "", "of the plug-in's URI; empty: plain braft");

namespace {

void require(bool is_so, const char* what) {
  if (is_so) return;
  LOG(ERROR) << "Cannot " << what;
  _exit(1);
}

void await(braft::SynchronizedClosure* done, const char* what) {
  done->wait();
  require(done->status().ok(), what);
}

struct Counter : braft::StateMachine {
  explicit Counter(const std::string& group) : node(group, braft::PeerId(FLAGS_peer)) {
    const std::string data = "local://" + FLAGS_data + "/" + group;
    options.log_uri = data + "/log";
    options.raft_meta_uri = data + "/raft_meta";
    options.snapshot_uri = data + "/snapshot";
    if (!FLAGS_parameters.empty()) {
      quorumshift::wrap_braft_storage("quorumshift://" + group + "/n1?" + FLAGS_parameters,
                                      &options);
    }
    options.initial_conf.parse_from(FLAGS_peer);
    options.fsm = this;
    require(node.init(options) == 0, "start");
  }

  void on_leader_start(int64_t) override { leads.Run(); }

  void on_apply(braft::Iterator& entries) override {
    for (; entries.valid(); entries.next()) {
      ++count;
      if (entries.done() != nullptr) entries.done()->Run();
    }
  }

  void on_snapshot_save(braft::SnapshotWriter* writer, braft::Closure* done) override {
    const bool is_saved = (std::ofstream(writer->get_path() + "/count") << count).flush().good();
    if (!is_saved || writer->add_file("count") != 0) done->status().set_error(EIO, "not saved");
    done->Run();
  }

  int on_snapshot_load(braft::SnapshotReader* reader) override {
    return std::ifstream(reader->get_path() + "/count") >> count ? 0 : -1;
  }

  int64_t count = 0;
  braft::SynchronizedClosure leads;
  braft::NodeOptions options;
  braft::Node node;
};

using Groups = std::deque<Counter>;

int64_t start(Groups* groups, int count) {
  while (count-- > 0) groups->emplace_back("g" + std::to_string(groups->size()));
  int64_t sum = 0;
  for (Counter& group : *groups) {
    group.leads.wait();
    sum += group.count;
  }
  return sum;
}

int64_t commit(Groups* groups, int rounds, size_t bytes) {
  std::vector<int64_t> times;
  for (std::string payload(bytes, 0); rounds-- > 0;) {
    for (char& byte : payload) byte = static_cast<char>(butil::fast_rand());
    std::deque<braft::SynchronizedClosure> commits(groups->size());
    const int64_t begun = butil::monotonic_time_us();
    for (size_t i = 0; i < groups->size(); ++i) {
      butil::IOBuf data;
      data.append(payload);
      braft::Task task;
      task.data = &data;
      task.done = &commits[i];
      (*groups)[i].node.apply(task);
    }
    for (auto& done : commits) await(&done, "commit");
    times.push_back(butil::monotonic_time_us() - begun);
  }
  std::sort(times.begin(), times.end());
  return times[times.size() / 2];
}

int64_t snapshot(Groups* groups, int rounds) {
  const std::clock_t begun = std::clock();
  for (int round = 0; round < rounds; ++round) {
    commit(groups, 1, 8);
    for (Counter& group : *groups) {
      // braft skips the snapshot until it has noted that the entry is applied.
      for (braft::NodeStatus now;
           now.last_index <= 0 || now.known_applied_index < now.last_index;) {
        sched_yield();
        group.node.get_status(&now);
      }
      braft::SynchronizedClosure done;
      group.node.snapshot(&done);
      await(&done, "take a snapshot");
    }
  }
  return (std::clock() - begun) / rounds;
}

int64_t remove_all(Groups* groups) {
  while (!groups->empty()) {
    const braft::NodeOptions options = groups->back().options;
    groups->pop_back();
    const braft::GCOptions uris{"", options.log_uri, options.raft_meta_uri, options.snapshot_uri};
    require(braft::gc_raft_data(uris) == 0, "delete");
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  // A single voter sends nothing, so the server need not listen.
  brpc::Server server;
  require(braft::add_service(&server, braft::PeerId(FLAGS_peer).addr) == 0, "add the service");
  Groups groups;
  for (std::string line, command; std::getline(std::cin, line); std::cout << std::endl) {
    int count = 0, bytes = 0;
    std::istringstream(line) >> command >> count >> bytes;
    if (command == "start") std::cout << start(&groups, count);
    if (command == "commit") std::cout << commit(&groups, count, bytes);
    if (command == "snapshot") std::cout << snapshot(&groups, count);
    if (command == "delete") std::cout << remove_all(&groups);
    if (command == "cpu") std::cout << std::clock();
  }
  return 0;
}
