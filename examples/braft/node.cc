// One process of a key-value service on braft, with a Raft group for each name in --groups.
#include <braft/raft.h>
#include <brpc/server.h>
#include <gflags/gflags.h>
#include <quorumshift/braft.h>

#include <sstream>

#include "replicated_map.h"

DEFINE_string(peer, "127.0.0.1:8101:0", "address of this process");
DEFINE_string(peers, "127.0.0.1:8101:0", "addresses of all, by commas, for the first start");
DEFINE_string(groups, "kv", "names of the Raft groups, by commas");
DEFINE_string(data, "./data", "directory; each group has one of its own in it");
DEFINE_string(log_uri, "", "braft's URI in place of --data; {group} stands for the group's name");
DEFINE_string(raft_meta_uri, "", "the same, with --log_uri");
DEFINE_string(snapshot_uri, "", "the same, with --log_uri; empty: no snapshots");
DEFINE_string(member, "", "this process's name for Quorumshift; empty: plain braft");
DEFINE_string(socket, "/run/quorumshift/host.sock", "of the storage host");
DEFINE_int32(election_timeout_ms, 5000, "of a follower that hears no leader");
DEFINE_int32(snapshot_interval, 3600, "seconds; 0: only when braft_cli asks for one");

namespace example {
namespace {

std::string of_group(std::string uri, const std::string& group) {
  const std::string mark = "{group}";
  const size_t at = uri.find(mark);
  return at == std::string::npos ? uri : uri.replace(at, mark.size(), group);
}

/// Where a group's state is: the only difference between a plain service and one that can be
/// migrated while it runs.
void name_storage(const std::string& group, braft::NodeOptions* options) {
  const std::string data = FLAGS_data + "/" + group;
  const std::string replica =
      "quorumshift://" + group + "/" + FLAGS_member + "?socket=" + FLAGS_socket;
  if (!FLAGS_log_uri.empty()) {
    options->log_uri = of_group(FLAGS_log_uri, group);
    options->raft_meta_uri = of_group(FLAGS_raft_meta_uri, group);
    options->snapshot_uri = of_group(FLAGS_snapshot_uri, group);
    if (!FLAGS_member.empty()) quorumshift::wrap_braft_storage(replica, options);
  } else if (FLAGS_member.empty()) {
    options->log_uri = "local://" + data + "/log";
    options->raft_meta_uri = "local://" + data + "/raft_meta";
    options->snapshot_uri = "local://" + data + "/snapshot";
  } else {
    options->log_uri = options->raft_meta_uri = options->snapshot_uri = replica + "&data=" + data;
  }
}

class Service : public KeyValues {
 public:
  bool start() {
    braft::NodeOptions options;
    options.election_timeout_ms = FLAGS_election_timeout_ms;
    options.snapshot_interval_s = FLAGS_snapshot_interval;
    if (options.initial_conf.parse_from(FLAGS_peers) != 0) return false;
    std::istringstream names(FLAGS_groups);
    for (std::string group; std::getline(names, group, ',');) {
      name_storage(group, &options);
      if (!groups_[group].start(group, braft::PeerId(FLAGS_peer), options)) return false;
    }
    return true;
  }

  void stop() { groups_.clear(); }

  void Put(google::protobuf::RpcController* controller, const PutRequest* request,
           PutResponse* response, google::protobuf::Closure* done) override {
    ReplicatedMap* map = find(request->group(), controller, done);
    if (map != nullptr) map->put(*request, response, done);
  }

  void Get(google::protobuf::RpcController* controller, const GetRequest* request,
           GetResponse* response, google::protobuf::Closure* done) override {
    const ReplicatedMap* map = find(request->group(), controller, done);
    if (map == nullptr) return;
    map->get(request->key(), response);
    done->Run();
  }

 private:
  ReplicatedMap* find(const std::string& group, google::protobuf::RpcController* controller,
                      google::protobuf::Closure* done) {
    const auto found = groups_.find(group);
    if (found != groups_.end()) return &found->second;
    controller->SetFailed("there is no group \"" + group + "\"");
    done->Run();
    return nullptr;
  }

  std::map<std::string, ReplicatedMap> groups_;
};

int run() {
  quorumshift::register_braft_storage();
  Service service;
  brpc::Server server;
  const butil::EndPoint address = braft::PeerId(FLAGS_peer).addr;
  if (server.AddService(&service, brpc::SERVER_DOESNT_OWN_SERVICE) != 0 ||
      braft::add_service(&server, address) != 0) {
    return 1;
  }
  if (!service.start()) {
    LOG(ERROR) << "Cannot start the groups " << FLAGS_groups;
    return 1;
  }
  if (server.Start(address, nullptr) != 0) {
    LOG(ERROR) << "Cannot listen on " << address;
    return 1;
  }
  LOG(INFO) << FLAGS_peer << " serves " << FLAGS_groups;
  server.RunUntilAskedToQuit();
  service.stop();
  return 0;
}

}  // namespace
}  // namespace example

int main(int argc, char** argv) {
  gflags::ParseCommandLineFlags(&argc, &argv, true);
  return example::run();
}
