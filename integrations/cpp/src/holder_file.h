// The file that says who has a replica (docs/internals/storage-host-protocol.md).
#ifndef QUORUMSHIFT_SRC_HOLDER_FILE_H_
#define QUORUMSHIFT_SRC_HOLDER_FILE_H_

#include <map>
#include <string>

#include "quorumshift/options.h"

namespace quorumshift {

struct Holder {
  // kUnknown: nobody was named, or the file cannot be read. Only the host knows then.
  enum class By { kUnknown, kHost, kProcess };
  By by = By::kUnknown;
  // Where the storage is.
  Registration places;
  // In a claim: the URIs that the process was configured with when it created the storage.
  Registration registered;
};

Holder read_holder(const std::string& path);
// The holder file of a replica that this process creates.
std::string claim_text(const Registration& places, const Registration& registered);

// The lines "<key> <value>" of such a file; none if it cannot be read.
using Lines = std::multimap<std::string, std::string>;
Lines read_lines(const std::string& path);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_HOLDER_FILE_H_
