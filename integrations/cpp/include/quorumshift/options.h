#ifndef QUORUMSHIFT_OPTIONS_H_
#define QUORUMSHIFT_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

namespace quorumshift {

enum class LogLevel { kInfo, kWarning, kError };

/// Gets a line when a session opens, breaks, waits (at once, then every 10 s) or ends for good.
/// Called on the thread whose call it concerns: it must be thread-safe, and not call the store.
using Logger = std::function<void(LogLevel, const std::string& line)>;

/// The location of a replica's storage, for a storage host whose configuration does not list the
/// replica. It must be below the storage host's "roots", and stays valid when a migration moves the
/// storage. The storage host refuses a location that the replica never had, unless its directory
/// was moved there (docs/operate/storage-host.md, "Moved, lost and wiped storage").
struct Registration {
  /// Storage URIs with absolute paths. `log` alone stands for all three: local:///data/n1.
  std::string log, meta, snapshot;
  /// Identifies the group in storage that several groups share, such as braft's merged metadata.
  /// Its form is <group>_<idx>.
  std::string group_id;
  /// Makes an empty instance where there is none.
  bool create = false;
};

/// Names the replica, and the host that keeps it.
struct Options {
  /// The path of the host's unix socket: at most 107 bytes. Required.
  std::string socket;
  /// The replica's names in the host's configuration. Required.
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

  /// How long opening waits for a host that does not answer. 0: for ever.
  std::chrono::milliseconds open_timeout{0};
  /// How long a change of the log waits for a host that is away or hangs, before it fails with
  /// kTimeout, so that another node can lead. Longer than a restart of the host, or each costs an
  /// election. 0: for ever. Term and vote always wait: a Raft node must not go on without them.
  std::chrono::milliseconds append_timeout{0};

  /// How much of the end of the log stays in memory, so that followers are served without the
  /// host, also while it is away. What this process has appended or read last is there.
  size_t recent_bytes = 32 << 20;

  /// Stores everything under a snapshot's directory. Snapshot::files then has only the names that
  /// the Raft library lists, which may be directories or missing on disk. Without it, only those
  /// files are stored, and the storage host refuses a call that would lose others
  /// (snapshot.client-too-old).
  bool whole_tree = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_OPTIONS_H_
