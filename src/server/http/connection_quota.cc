// SPDX-License-Identifier: Apache-2.0
#include "server/http/connection_quota.h"

#include <utility>

#include "rpc/socket.h"

namespace firn::server {

// Without a network, of all.
std::optional<ConnectionQuota::Id> ConnectionQuota::LongestWaiting(const Network* network) const {
  if (waiting_.empty() || (network != nullptr && network->waiting.empty())) {
    return std::nullopt;
  }
  return network == nullptr ? waiting_.begin()->second : waiting_.at(*network->waiting.begin());
}

ConnectionQuota::Admission ConnectionQuota::Admit(Id id, const std::string& address) {
  Member member{.network = NetworkOf(address)};
  Network& network = networks_[member.network];
  const bool is_network_full = network.connections >= limits_.connections_per_address_max;
  Admission admission;
  if (is_network_full || members_.size() >= limits_.connections_max) {
    admission.evicted = LongestWaiting(is_network_full ? &network : nullptr);
    member.is_spare = !admission.evicted || members_.at(*admission.evicted).is_spare;
  }
  ++network.connections;  // Before another of its connections ends, and it with them.
  if (admission.evicted) {
    Remove(*admission.evicted);
  }
  admission.is_spare = member.is_spare;
  admission.is_admitted = !member.is_spare || spares_ < limits_.spare_connections;
  spares_ += member.is_spare ? 1 : 0;
  Wait(id, members_.emplace(id, std::move(member)).first->second);
  if (!admission.is_admitted) {
    Remove(id);
  }
  return admission;
}

void ConnectionQuota::Wait(Id id, Member& member) {
  member.waits_since = next_turn_++;
  waiting_.emplace(*member.waits_since, id);
  networks_[member.network].waiting.insert(*member.waits_since);
}

void ConnectionQuota::BeginAnswer(Id id) {
  const auto found = members_.find(id);
  if (found != members_.end() && found->second.waits_since) {
    waiting_.erase(*found->second.waits_since);
    networks_[found->second.network].waiting.erase(*found->second.waits_since);
    found->second.waits_since.reset();
  }
}

void ConnectionQuota::EndAnswer(Id id) {
  const auto found = members_.find(id);
  if (found != members_.end() && !found->second.waits_since) {
    Wait(id, found->second);
  }
}

void ConnectionQuota::Remove(Id id) {
  BeginAnswer(id);
  const auto found = members_.find(id);
  if (found == members_.end()) {
    return;
  }
  spares_ -= found->second.is_spare ? 1 : 0;
  const auto network = networks_.find(found->second.network);
  if (--network->second.connections == 0) {
    networks_.erase(network);
  }
  members_.erase(found);
}

}  // namespace firn::server
