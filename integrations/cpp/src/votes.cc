#include "votes.h"

#include <utility>

#include "errors.h"

namespace quorumshift {

void Votes::know(const LeftStorage& left) {
  std::lock_guard<std::mutex> lock(mutex_);
  known_.term = left.saved_term;
}

Status Votes::check(const protocol::ReplicaState& found) {
  std::lock_guard<std::mutex> lock(mutex_);
  const protocol::Metadata& given = found.metadata();
  const bool has_lost_vote = given.term() == known_.term && !known_.voted_for.empty() &&
                             given.voted_for() != known_.voted_for;
  if (given.term() < known_.term || has_lost_vote) {
    return corrupt("The storage host acknowledged term " + std::to_string(known_.term) +
                   " with the vote for \"" + known_.voted_for +
                   "\", but has term " + std::to_string(given.term()) + " with \"" +
                   given.voted_for() + "\"");
  }
  known_.term = given.term();
  known_.voted_for = given.voted_for();
  known_.auxiliary = {given.auxiliary().begin(), given.auxiliary().end()};
  return Status();
}

Store::Metadata Votes::metadata() const {
  std::lock_guard<std::mutex> lock(mutex_);
  return known_;
}

Status Votes::save_vote(int64_t term, const std::string& voted_for) {
  protocol::MetadataUpdate update;
  update.set_term(term);
  update.set_voted_for(voted_for);
  return change(std::move(update), [&] {
    known_.term = term;
    known_.voted_for = voted_for;
  });
}

Status Votes::save_auxiliary(const std::map<std::string, std::string>& set,
                             const std::vector<std::string>& remove) {
  protocol::MetadataUpdate update;
  for (const auto& value : set) (*update.mutable_set_auxiliary())[value.first] = value.second;
  for (const std::string& key : remove) update.add_remove_auxiliary(key);
  return change(std::move(update), [&] {
    for (const auto& value : set) known_.auxiliary[value.first] = value.second;
    for (const std::string& key : remove) known_.auxiliary.erase(key);
  });
}

Status Votes::change(protocol::MetadataUpdate update, const std::function<void()>& applied) {
  std::lock_guard<std::mutex> one(changing_);
  protocol::WriteRequest request;
  *request.mutable_mutation()->mutable_metadata() = std::move(update);
  const Answer answer = session_->write(&request, session_->limit(), true);
  std::lock_guard<std::mutex> lock(mutex_);
  if (answer.ok()) applied();
  return answer.status;
}

}  // namespace quorumshift
