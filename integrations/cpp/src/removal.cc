// Deletes a replica from its host.
#include "errors.h"
#include "quorumshift/store.h"
#include "session.h"

namespace quorumshift {

Status Store::remove(const Options& options, const std::string& reason) {
  Session session(options, [](const protocol::ReplicaState&) { return Status(); });
  const WaitLimit limit = session.limit(options.open_timeout);
  protocol::DeleteRequest request;
  *request.mutable_replica() = session.replica();
  request.set_client(client_name(options));
  request.set_reason(reason);
  protocol::DeleteResponse response;
  const auto call = [&] { return session.client().unary("Delete", request, &response, limit); };
  const Status status = session.ask(call, limit).status;
  if (is_unimplemented(status)) {
    return failed("client.host-version", "The storage host is too old to delete a replica",
                  "Upgrade it, or delete the storage by hand after you have stopped it.");
  }
  return status.is("session.unknown-replica") ? Status() : status;
}

}  // namespace quorumshift
