#include "quorumshift/store.h"

#include <utility>

#include "errors.h"
#include "log.h"
#include "quorumshift/own_storage.h"
#include "session.h"
#include "snapshots.h"
#include "votes.h"

namespace quorumshift {

class Store::Impl {
 public:
  explicit Impl(const Options& options)
      : session(options, [this](const protocol::ReplicaState& found) { return check(found); }),
        log(&session, options),
        votes(&session),
        snapshots(&session, options.whole_tree) {}

  Status open(const Options& options) {
    const WaitLimit limit = session.limit(options.open_timeout);
    const Answer answer = session.open(limit);
    return answer.ok() ? log.open(limit) : answer.status;
  }

  Session session;
  Log log;
  Votes votes;
  Snapshots snapshots;

 private:
  Status check(const protocol::ReplicaState& found) {
    Status status = votes.check(found);
    if (status.ok()) status = log.check(found);
    if (status.ok()) snapshots.learn(found);
    return status;
  }
};

namespace {

Status check(const Options& options) {
  const struct {
    const char* name;
    const std::string& value;
  } required[] = {
      {"socket", options.socket}, {"cluster", options.cluster}, {"member", options.member}};
  for (const auto& option : required) {
    if (!option.value.empty()) continue;
    return invalid_argument(std::string("Cannot open a store: Options::") + option.name +
                            " must be set");
  }
  const size_t longest = 107;
  if (options.socket.size() <= longest) return Status();
  return invalid_argument("Cannot open a store, because the socket path \"" + options.socket +
                          "\" is longer than 107 bytes");
}

}  // namespace

Store::Store(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Store::~Store() {
  close();
}

Status Store::open(const Options& options, std::shared_ptr<Store>* store) {
  Status status = check(options);
  if (!status.ok()) return status;
  std::unique_ptr<Impl> impl(new Impl(options));
  status = impl->open(options);
  if (status.ok()) store->reset(new Store(std::move(impl)));
  return status;
}

std::shared_ptr<Store> Store::of(const Options& options, const LeftStorage& left) {
  std::unique_ptr<Impl> impl(new Impl(options));
  impl->log.know(left);
  impl->votes.know(left);
  return std::shared_ptr<Store>(new Store(std::move(impl)));
}

Status Store::open_left(bool takes) {
  const WaitLimit limit = impl_->session.limit();
  const Answer answer = takes ? impl_->session.take(limit) : impl_->session.open(limit);
  return answer.ok() ? impl_->log.open(limit) : answer.status;
}

uint64_t Store::epoch() const {
  return impl_->session.epoch();
}

void Store::close() {
  impl_->session.close();
}
Status Store::failure() const {
  return impl_->session.failure();
}

int64_t Store::first_index() const {
  return impl_->log.first_index();
}
int64_t Store::last_index() const {
  return impl_->log.last_index();
}

int64_t Store::term(int64_t index) const {
  const int64_t term = impl_->log.term(index);
  return term != 0 ? term : impl_->snapshots.term(index);
}

Status Store::entry(int64_t index, Entry* entry) {
  return impl_->log.entry(index, entry);
}

bool Store::cached_entry(int64_t index, Entry* entry) const {
  return impl_->log.cached_entry(index, entry);
}

Status Store::read(int64_t first, int64_t last, const EntryVisitor& visit) {
  return impl_->log.read(first, last, visit);
}

Status Store::read_configurations(const EntryVisitor& visit) {
  return impl_->log.read_configurations(visit);
}

Status Store::append(EntryBatch batch) {
  return send(&batch, false);
}
Status Store::replace_suffix(EntryBatch batch) {
  return send(&batch, true);
}

Status Store::send(EntryBatch* batch, bool replaces) {
  for (const EntryBatch::Part& part : batch->parts_) {
    const Status status = impl_->log.check_size(part.first, part.canonical.size());
    if (!status.ok()) return status;
  }
  for (EntryBatch::Part& part : batch->parts_) {
    const Status status = impl_->log.append(part.first, std::move(part.canonical), replaces);
    if (!status.ok()) return status;
    replaces = false;
  }
  return Status();
}

Status Store::truncate_prefix(int64_t first_kept) {
  return impl_->log.truncate_prefix(first_kept);
}
Status Store::truncate_suffix(int64_t last_kept) {
  return impl_->log.truncate_suffix(last_kept);
}
Status Store::reset(int64_t next_index) {
  return impl_->log.reset(next_index);
}

Store::Metadata Store::metadata() const {
  return impl_->votes.metadata();
}

Status Store::save_vote(int64_t term, const std::string& voted_for) {
  return impl_->votes.save_vote(term, voted_for);
}

Status Store::save_auxiliary(const std::map<std::string, std::string>& set,
                             const std::vector<std::string>& remove) {
  return impl_->votes.save_auxiliary(set, remove);
}

bool Store::latest_snapshot(SnapshotMetadata* metadata) const {
  return impl_->snapshots.latest(metadata);
}

Status Store::write_snapshot(const Snapshot& snapshot, const std::string& directory) {
  return impl_->snapshots.write(snapshot, directory);
}

Status Store::read_snapshot(const std::string& directory, Snapshot* snapshot) {
  return impl_->snapshots.read(directory, snapshot);
}

}  // namespace quorumshift
