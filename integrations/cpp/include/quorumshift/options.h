#ifndef QUORUMSHIFT_OPTIONS_H_
#define QUORUMSHIFT_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

namespace quorumshift {

enum class LogLevel { kInfo, kWarning, kError };

/// Receives a log line when a session opens, breaks, waits (at once, then every 10 s) or ends
/// permanently. It runs on the thread whose call the line concerns, so it must be thread-safe and
/// must not call the store.
using Logger = std::function<void(LogLevel, const std::string& line)>;

/// The location of a replica's storage, for a storage host whose configuration does not list the
/// replica. It must be below the storage host's "roots", and stays valid when a migration moves the
/// storage. The storage host refuses a location that the replica never had, unless its directory
/// was moved there (docs/operate/storage-host.md, "Moved, lost and wiped storage").
struct Registration {
  /// The URIs of the three storages, with absolute paths, such as local:///data/n1. If only `log`
  /// is set, it names the location of all three.
  std::string log, meta, snapshot;
  /// Identifies the group in storage that several groups share, such as braft's merged metadata.
  /// Its form is <group>_<idx>.
  std::string group_id;
  /// Creates an empty instance if the location has none.
  bool create = false;
};

/// Names the replica, and the host that keeps it.
struct Options {
  /// The path of the host's unix socket: at most 107 bytes. Required.
  std::string socket;
  /// The cluster and member that identify the replica on the storage host. Both are required.
  std::string cluster;
  std::string member;
  /// Registers the replica whenever the session opens. Leave it null if the storage host's
  /// configuration lists the replica. A storage host of an earlier release ignores it.
  std::shared_ptr<const Registration> registration;

  /// Names this process in the storage host's log and status. Default: the program's name and pid.
  std::string client;
  /// Receives the client's log lines. By default they go to stderr.
  Logger logger;

  /// Makes opening wait while another process that also set this option has the replica open.
  /// Without it, opening ends the other session (session.fenced). It needs a storage host of this
  /// release, whose state directory the process can read.
  bool exclusive = false;

  /// How long opening waits for a storage host that does not answer. 0 sets no limit.
  std::chrono::milliseconds open_timeout{0};
  /// How long a change of the log waits for a storage host that is down or hangs. The change then
  /// fails with kTimeout, so that another node can lead. Choose a time longer than a restart of the
  /// storage host, or each restart causes an election. 0 sets no limit. Saving the term and vote
  /// never times out, because a Raft node must not continue without them.
  std::chrono::milliseconds append_timeout{0};

  /// How many bytes of the end of the log stay in memory, so that followers are served without the
  /// storage host, even while it is down. The cache holds the entries that this process has most
  /// recently appended or read.
  size_t recent_bytes = 32 << 20;

  /// Stores everything under a snapshot's directory. Snapshot::files then has only the names that
  /// the Raft library lists, which may be directories or missing on disk. Without it, only those
  /// files are stored, and the storage host refuses a call that would lose others
  /// (snapshot.client-too-old).
  bool whole_tree = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_OPTIONS_H_
