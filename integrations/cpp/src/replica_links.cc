#include "replica_links.h"

#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdio>

#include "errors.h"

namespace quorumshift {
namespace {

// Empty where there is no link.
std::string read_link(const std::string& link) {
  char target[PATH_MAX];
  const ssize_t size = readlink(link.c_str(), target, sizeof target);
  return size < 0 ? "" : std::string(target, static_cast<size_t>(size));
}

// Replaces it in one step, for a process that is killed meanwhile.
Status point(const std::string& link, const std::string& directory) {
  if (read_link(link) == directory) return Status();
  const std::string draft = link + ".tmp";
  unlink(draft.c_str());
  if (symlink(directory.c_str(), draft.c_str()) == 0 && rename(draft.c_str(), link.c_str()) == 0) {
    return Status();
  }
  return io_failed("link", link, errno);
}

// One of the three URIs of a registration.
struct Part {
  const char* name;
  std::string Registration::* uri;
  // Of the link whose target is the URI that the host has accepted last. Earlier releases wrote
  // only the log's.
  const char* link_suffix;

  // Never empty, which the target of a link cannot be.
  std::string of(const Registration& registration) const {
    return (registration.*uri).empty() ? "none" : registration.*uri;
  }
};

const Part kParts[] = {{"log", &Registration::log, ".registered"},
                       {"meta", &Registration::meta, ".registered-meta"},
                       {"snapshot", &Registration::snapshot, ".registered-snapshot"}};

}  // namespace

Status write_links(const std::string& link, const std::string& directory,
                   const Registration& accepted) {
  Status status;
  for (const Part& part : kParts) {
    if (status.ok()) status = point(link + part.link_suffix, part.of(accepted));
  }
  return status.ok() ? point(link, directory) : status;
}

std::string changed_uri(const std::string& link, const Registration& given) {
  for (const Part& part : kParts) {
    const std::string accepted = read_link(link + part.link_suffix);
    if (accepted.empty() || accepted == part.of(given)) continue;
    return std::string("its ") + part.name + " is registered at " + part.of(given) +
           " now, and was at " + accepted;
  }
  return "";
}

std::vector<std::string> unused_uris(const Registration& given, const Registration& places) {
  std::vector<std::string> warnings;
  for (const Part& part : kParts) {
    if (given.log != places.log || part.of(given) == part.of(places)) continue;
    warnings.push_back(std::string("uses its recorded ") + part.name + " URI " + part.of(places) +
                       " instead of " + part.of(given));
  }
  return warnings;
}

}  // namespace quorumshift
