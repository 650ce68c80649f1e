#include "replica_uri.h"

#include <unistd.h>

#include <butil/logging.h>

#include <algorithm>
#include <climits>
#include <map>

#include "quorumshift/rocksdb_store.h"

namespace quorumshift {
namespace {

const char kDefaultSocket[] = "/run/quorumshift/host.sock";
constexpr std::chrono::seconds kDefaultRetry{30};

void log_line(LogLevel level, const std::string& line) {
  switch (level) {
    case LogLevel::kInfo:
      LOG(INFO) << line;
      break;
    case LogLevel::kWarning:
      LOG(WARNING) << line;
      break;
    case LogLevel::kError:
      LOG(ERROR) << line;
      break;
  }
}

/// The storage host runs in another directory. No "/" at the end, since names are made from it.
std::string absolute(std::string path) {
  while (path.size() > 1 && path.back() == '/') path.pop_back();
  while (path.compare(0, 2, "./") == 0) path.erase(0, 2);
  if (path[0] == '/') return path;
  char directory[PATH_MAX];
  if (getcwd(directory, sizeof directory) == nullptr) return path;
  return path == "." ? directory : std::string(directory) + "/" + path;
}

/// "a=1&b=2"; false when a part is no known name with a value.
bool parse_parameters(const std::string& text, std::map<std::string, std::string>* values) {
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find('&', at), text.size());
    const size_t equals = text.find('=', at);
    if (equals >= end || equals + 1 == end) return false;
    const auto found = values->find(text.substr(at, equals - at));
    if (found == values->end() || !found->second.empty()) return false;
    found->second = text.substr(equals + 1, end - equals - 1);
    at = end + 1;
  }
  return true;
}

std::string replace_all(std::string text, const std::string& from, const std::string& to) {
  for (size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
    text.replace(at, from.size(), to);
  }
  return text;
}

std::string unescape_uri(const std::string& value) {
  return replace_all(replace_all(value, "%26", "&"), "%25", "%");
}

/// Whether the text begins with the prefix and has more, which is then in `rest`.
bool strip(const std::string& text, const std::string& prefix, std::string* rest) {
  if (text.size() <= prefix.size() || text.rfind(prefix, 0) != 0) return false;
  *rest = text.substr(prefix.size());
  return true;
}

/// The storage host cannot open a LevelDB that the process has open for its other groups. So merged
/// metadata also gets a directory of its own, which is the one that migrates (meta_storage.h).
bool parse_meta(const std::string& uri, const std::string& log, std::string* directory,
                std::string* merged) {
  if (strip(uri, "local://", directory)) return true;
  *directory = absolute(log) + ".raft_meta";
  if (strip(uri, "local-merged://", merged)) return true;
  const size_t second = uri.find("&&");
  return second != std::string::npos &&
         strip(uri.substr(0, second), "local-mixed://merged_path=", merged) &&
         strip(uri.substr(second), "&&single_path=", directory);
}

/// Sets the registration and the default of the cache. Returns what is wrong, or nothing.
std::string parse_places(std::map<std::string, std::string> values, ReplicaUri* uri) {
  const auto given = [&](const char* parameter, const char* below_data) {
    if (!values[parameter].empty() || uri->data.empty()) return unescape_uri(values[parameter]);
    return "local://" + uri->data + "/" + below_data;
  };
  const std::string log_uri = given("log", "log"), meta_uri = given("meta", "raft_meta"),
                    snapshot_uri = given("snapshot", "snapshot");
  if (log_uri.empty() && meta_uri.empty() && snapshot_uri.empty()) return "";
  std::string log, meta, snapshot;
  if (!strip(log_uri, "local://", &log)) return "its log URI must be local://<directory>";
  if (!parse_meta(meta_uri, log, &meta, &uri->merged)) {
    return "its metadata URI must be local://, local-merged:// or local-mixed://";
  }
  if (!snapshot_uri.empty() && !strip(snapshot_uri, "local://", &snapshot)) {
    return "its snapshot URI must be local://<directory>";
  }
  auto registration = std::make_shared<Registration>();
  registration->log = "local://" + absolute(log);
  registration->meta = "local://" + absolute(meta);
  if (!snapshot.empty()) registration->snapshot = "local://" + absolute(snapshot);
  registration->create = true;
  uri->options.registration = registration;
  uri->keeps_storage = values["storage"].empty();
  uri->snapshots = uri->data.empty() ? absolute(snapshot.empty() ? log : snapshot) + ".cache"
                                     : uri->data + ".snapshots";
  return "";
}

/// Returns what is wrong, or nothing.
std::string parse_means(std::map<std::string, std::string> values, ReplicaUri* uri) {
  OwnStorage::Means& means = uri->means;
  means = {uri->snapshots + "/replica", {"local"}, RocksDbStore::formats(), true, kDefaultRetry};
  const std::string& seconds = values["retry_seconds"];
  if (seconds.size() > 6 || seconds.find_first_not_of("0123456789") != std::string::npos) {
    return "retry_seconds must be a number from 0 to 999999";
  }
  if (!seconds.empty()) means.retry_for = std::chrono::seconds(std::stoi(seconds));
  if (!values["state"].empty()) means.state_dir = absolute(values["state"]);
  const std::string create = unescape_uri(values["create"]);
  if (create.empty()) return "";
  if (!uri->keeps_storage) return "create needs data or wrapped URIs, and excludes storage=host";
  for (const std::string family : {"local", "rocksdb"}) {
    std::string path;
    if (create == family) means.create = family;
    if (strip(create, family + "://", &path)) means.create = family + "://" + absolute(path);
  }
  return means.create.empty() ? "create must be local, rocksdb, or a URI of one of them" : "";
}

/// A migration moves the storage aside, and the cache must not go with it.
std::string check_cache(const ReplicaUri& uri) {
  if (uri.options.registration == nullptr) return "";
  const Registration& places = *uri.options.registration;
  for (const std::string& path : {uri.data, path_of(places.log), path_of(places.meta),
                                  path_of(places.snapshot), path_of(uri.means.create)}) {
    if (path.empty() || (uri.snapshots + "/").rfind(path + "/", 0) != 0) continue;
    return "its parameter \"snapshots\" must name a directory outside of " + path;
  }
  return "";
}

}  // namespace

std::string escape_uri(const std::string& uri) {
  return replace_all(replace_all(uri, "%", "%25"), "&", "%26");
}

bool parse_replica_uri(const std::string& parameter, ReplicaUri* uri, std::string* problem) {
  const size_t query = std::min(parameter.find('?'), parameter.size());
  const std::string name = parameter.substr(0, query);
  const size_t slash = name.find('/');
  std::map<std::string, std::string> values;
  for (const char* known : {"data", "log", "meta", "snapshot", "snapshots", "socket", "storage",
                            "retry_seconds", "create", "state"}) {
    values[known] = "";
  }
  const bool is_named = slash != std::string::npos && slash > 0 && slash + 1 < name.size() &&
                        name.find('/', slash + 1) == std::string::npos;
  const bool is_read =
      query == parameter.size() || parse_parameters(parameter.substr(query + 1), &values);
  const std::string refused = "Cannot use \"quorumshift://" + parameter + "\", because ";
  if (!is_named || !is_read || (!values["storage"].empty() && values["storage"] != "host")) {
    *problem =
        refused +
        "it must be quorumshift://<cluster>/<member> with the optional parameters data, "
        "log, meta, snapshot, snapshots, socket, state, create, retry_seconds and storage=host";
    return false;
  }
  Options& options = uri->options;
  options.cluster = name.substr(0, slash);
  options.member = name.substr(slash + 1);
  options.socket = values["socket"].empty() ? kDefaultSocket : absolute(values["socket"]);
  options.logger = log_line;
  options.exclusive = true;
  options.whole_tree = true;
  if (!values["data"].empty()) uri->data = absolute(values["data"]);
  std::string wrong = parse_places(values, uri);
  if (!values["snapshots"].empty()) uri->snapshots = absolute(values["snapshots"]);
  if (wrong.empty()) wrong = parse_means(values, uri);
  if (wrong.empty()) wrong = check_cache(*uri);
  if (!wrong.empty()) *problem = refused + wrong;
  return wrong.empty();
}

}  // namespace quorumshift
