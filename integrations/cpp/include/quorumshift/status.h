#ifndef QUORUMSHIFT_STATUS_H_
#define QUORUMSHIFT_STATUS_H_

#include <string>

namespace quorumshift {

/// What came of a call: success, or why not, and what to do about it.
struct Status {
  /// Stable, for programs: a code of docs/reference/errors.md, or one of those below. Empty: success.
  std::string code;
  /// What was to be done, what was required and what is, in one line.
  std::string message;
  /// What the operator does next.
  std::string remedy;

  bool ok() const { return code.empty(); }
  /// Whether it has this code.
  bool is(const char* of) const { return code == of; }
  /// "code: message (remedy)", for a log. "ok" for success.
  std::string text() const;
};

/// Another client has opened the replica. Every later call fails with it too: find the other
/// process, and stop one of the two. A store that is fenced never takes the replica back.
extern const char kFenced[];
/// The store was closed, before the call or while it waited.
extern const char kClosed[];
/// The host has not answered within the time that the options allow. The outcome is unknown.
extern const char kTimeout[];
/// Entries that the log does not hold.
extern const char kOutOfRange[];
/// The host holds no snapshot.
extern const char kNoSnapshot[];

}  // namespace quorumshift

#endif  // QUORUMSHIFT_STATUS_H_
