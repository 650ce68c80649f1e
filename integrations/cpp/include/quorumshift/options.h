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

/// Where the storage of a replica lies, for a host whose configuration does not name the replica.
/// It must be below the host's "roots". A migration may move the storage, and the registration stays
/// valid. The host refuses a location that the replica never had, unless its directory was moved
/// there (docs/operate/storage-host.md, "Moved, lost and wiped storage").
struct Registration {
  /// Storage URIs with absolute paths. `log` alone stands for all three: local:///data/n1.
  std::string log, meta, snapshot;
  /// Where several groups share a place (braft's merged metadata): <group>_<idx>.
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
  /// Sent whenever the session opens. Null: the host's configuration names the replica. A host of
  /// an earlier release ignores it.
  std::shared_ptr<const Registration> registration;

  /// Says in the host's log and status who opened the replica. Default: the program's name and pid.
  std::string client;
  /// Default: lines on stderr.
  Logger logger;

  /// Opening waits while another process has the replica open that has set this too, and goes on
  /// as soon as that process has ended. Otherwise opening ends the other one's session
  /// (session.fenced). It needs a host of this release, whose state directory the process can read.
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

  /// A snapshot is everything under its directory, and Snapshot::files has only the names that the
  /// Raft library lists, which may be directories or missing on disk. Otherwise a snapshot is only
  /// those files, and the storage host refuses what would lose others (snapshot.client-too-old).
  bool whole_tree = false;
};

}  // namespace quorumshift

#endif  // QUORUMSHIFT_OPTIONS_H_
