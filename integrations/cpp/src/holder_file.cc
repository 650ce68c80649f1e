#include "holder_file.h"

#include <fstream>
#include <map>

#include "percent.h"

namespace quorumshift {

Lines read_lines(const std::string& path) {
  std::ifstream file(path);
  Lines lines;
  for (std::string line; std::getline(file, line);) {
    const size_t end = line.find(' ');
    if (end == std::string::npos) continue;
    lines.emplace(line.substr(0, end), decode_percent(line.substr(end + 1)));
  }
  return file.bad() ? Lines() : lines;
}

std::string claim_text(const Registration& places, const Registration& registered) {
  const auto lines_of = [](const std::string& prefix, const Registration& uris) {
    return prefix + "log " + encode_percent(uris.log) + "\n" + prefix + "meta " +
           encode_percent(uris.meta) + "\n" + prefix + "snapshot " + encode_percent(uris.snapshot) +
           "\n";
  };
  return "holder process\n" + lines_of("", places) + lines_of("registered-", registered);
}

Holder read_holder(const std::string& path) {
  const Lines lines = read_lines(path);
  std::map<std::string, std::string> values(lines.begin(), lines.end());
  Holder holder;
  const std::string& by = values["holder"];
  holder.places.log = values["log"];
  holder.places.meta = values["meta"];
  holder.places.snapshot = values["snapshot"];
  holder.places.group_id = values["group"];
  holder.registered.log = values["registered-log"];
  holder.registered.meta = values["registered-meta"];
  holder.registered.snapshot = values["registered-snapshot"];
  if (holder.places.log.empty() || holder.places.meta.empty()) return Holder();
  if (by == "host") holder.by = Holder::By::kHost;
  if (by == "process") holder.by = Holder::By::kProcess;
  return holder;
}

}  // namespace quorumshift
