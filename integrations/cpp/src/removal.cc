// Deletes a replica, through its storage host if that answers.
#include "errors.h"
#include "path_lock.h"
#include "places.h"
#include "quorumshift/own_storage.h"
#include "quorumshift/store.h"
#include "session.h"
#include "tombstone.h"

namespace quorumshift {
namespace {

// Makes one attempt, given the call of the storage host.
using Attempt = std::function<Answer(const std::function<Answer()>& call)>;

Status remove_by(const Options& options, const std::string& reason, const Attempt& attempt) {
  Session session(options, [](const protocol::ReplicaState&) { return Status(); });
  const WaitLimit limit = session.limit(options.open_timeout);
  protocol::DeleteRequest request;
  *request.mutable_replica() = session.replica();
  request.set_client(client_name(options));
  request.set_reason(reason);
  protocol::DeleteResponse response;
  const auto call = [&] {
    // A frozen storage host would carry out the request later, after its failure was reported.
    protocol::DescribeResponse host;
    const Answer met =
        session.client().unary("Describe", protocol::DescribeRequest(), &host, limit);
    return met.ok() ? session.client().unary("Delete", request, &response, limit) : met;
  };
  const Status status = session.ask([&] { return attempt(call); }, limit).status;
  if (is_unimplemented(status)) {
    return failed("client.host-version", "The storage host is too old to delete a replica",
                  "Upgrade it, or delete the storage by hand after you have stopped it.");
  }
  return status.is("session.unknown-replica") ? Status() : status;
}

}  // namespace

Status Store::remove(const Options& options, const std::string& reason) {
  return remove_by(options, reason, [](const std::function<Answer()>& call) { return call(); });
}

Status OwnStorage::remove(const Options& options, const Means& means, const std::string& reason) {
  Options limited = options;
  // The shorter limit holds, and zero means none.
  const bool is_shorter =
      options.open_timeout.count() == 0 || means.retry_for < options.open_timeout;
  if (means.retry_for.count() > 0 && is_shorter) limited.open_timeout = means.retry_for;
  if (options.registration == nullptr) return Store::remove(limited, reason);
  return remove_by(limited, reason, [&](const std::function<Answer()>& call) {
    const Answer answer = call();
    const ReplicaDirectory directory(options, means.state_dir);
    const bool is_away = answer.status.is("host.unreachable");
    // A storage host may not know the replica: it is too old for a claim, or has refused it.
    if (!is_away && !answer.status.is("session.unknown-replica")) return answer;
    const Status status = delete_own(directory, expanded(*options.registration), means.create);
    if (status.is(kNeedsHost) && !is_away) return answer;
    if (status.is(kNeedsHost) || status.is(kLocked)) return Answer{Outcome::kBusy, status};
    if (!status.ok()) return refused(status);
    // A storage host that has started meanwhile may still list it.
    if (is_away) call();
    return Answer();
  });
}

}  // namespace quorumshift
