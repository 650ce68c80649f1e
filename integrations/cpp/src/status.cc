#include "quorumshift/status.h"

#include <cstring>

#include "errors.h"

namespace quorumshift {

const char kFenced[] = "session.fenced";
const char kClosed[] = "client.closed";
const char kTimeout[] = "client.timeout";
const char kOutOfRange[] = "log.out-of-range";
const char kNoSnapshot[] = "snapshot.missing";

std::string Status::text() const {
  if (ok()) return "ok";
  const std::string error = code + ": " + message;
  return remedy.empty() ? error : error + " (" + remedy + ")";
}

Status closed() {
  return failed(kClosed, "The store is closed", "Open it again.");
}

Status invalid_argument(const std::string& message) {
  return failed("client.invalid-argument", message, "Correct the program that calls the store.");
}

Status out_of_range(int64_t index, int64_t first, int64_t last) {
  return failed(kOutOfRange,
                "Cannot read index " + std::to_string(index) + ", which is outside " +
                    std::to_string(first) + ".." + std::to_string(last),
                "Ask for an index of the retained range.");
}

Status corrupt(const std::string& message) {
  return failed("data.corrupt", message,
                "Its storage was replaced, restored or damaged: remove this member from its group, "
                "empty its storage, and add it again.");
}

Status io_failed(const std::string& action, const std::string& path, int error) {
  return failed("io.failed", "Cannot " + action + " \"" + path + "\": " + std::strerror(error),
                "Check the disk, permissions and mounts of the machine, then try again.");
}

}  // namespace quorumshift
