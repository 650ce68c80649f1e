// The links at OwnStorage::Means::link, which note what a start without the storage host needs.
#ifndef QUORUMSHIFT_SRC_REPLICA_LINKS_H_
#define QUORUMSHIFT_SRC_REPLICA_LINKS_H_

#include <string>
#include <vector>

#include "quorumshift/options.h"
#include "quorumshift/status.h"

namespace quorumshift {

// @param directory of the replica in the storage host's state
Status write_links(const std::string& link, const std::string& directory,
                   const Registration& accepted);
// How the registration differs from the accepted one; empty if it does not.
std::string changed_uri(const std::string& link, const Registration& given);
// A warning for each registered URI that the storage does not use, unless it was migrated.
std::vector<std::string> unused_uris(const Registration& given, const Registration& places);

}  // namespace quorumshift

#endif  // QUORUMSHIFT_SRC_REPLICA_LINKS_H_
