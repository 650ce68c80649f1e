#ifndef QUORUMSHIFT_STATUS_H_
#define QUORUMSHIFT_STATUS_H_

#include <string>

namespace quorumshift {

/// The result of a call: success, or an error with its cause and remedy.
struct Status {
  /// Identifies the error with a stable code from docs/reference/errors.md or from the list below.
  /// It is empty on success.
  std::string code;
  /// Describes the failed action and its cause in one line.
  std::string message;
  /// Tells the operator what to do next.
  std::string remedy;

  bool ok() const { return code.empty(); }
  /// Returns whether the status has the given error code.
  bool is(const char* of) const { return code == of; }
  /// Formats the status for a log, as "code: message (remedy)" or "ok".
  std::string text() const;
};

/// Another client has opened the replica. Every later call fails with it too: find the other
/// process, and stop one of the two. A store that is fenced never takes the replica back.
extern const char kFenced[];
/// The store was closed, before the call or while it waited.
extern const char kClosed[];
/// The host has not answered within the time that the options allow. The outcome is unknown.
extern const char kTimeout[];
/// The log does not hold the requested entries.
extern const char kOutOfRange[];
/// The host holds no snapshot.
extern const char kNoSnapshot[];

}  // namespace quorumshift

#endif  // QUORUMSHIFT_STATUS_H_
