// Who has a replica, as its host has written it (docs/internals/storage-host-protocol.md).
#ifndef QUORUMSHIFT_SRC_HOLDER_FILE_H_
#define QUORUMSHIFT_SRC_HOLDER_FILE_H_

#include <string>

#include "quorumshift/options.h"

namespace quorumshift {

struct Holder {
  // kUnknown: nobody was named, or the file cannot be read. Only the host knows then.
  enum class By { kUnknown, kHost, kProcess };
  By by = By::kUnknown;
  // Where the storage is.
  Registration places;
};

Holder read_holder(const std::string& path);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_HOLDER_FILE_H_
