// SPDX-License-Identifier: Apache-2.0
#include "simulation/deployment.h"

#include <utility>

#include "base/hash.h"

namespace firn::simulation {

Deployment::Deployment(std::uint64_t seed) : random_(seed) {
  for (std::uint64_t host = 1; host <= founders_; ++host) {
    Add({host}, false, false);
  }
}

void Deployment::Add(NodeId host, bool stays_learner, bool reuses_address) {
  const bool reuses = reuses_address && !free_address_.empty();
  places_[host] = {reuses ? std::exchange(free_address_, {}) : NewAddress(), stays_learner};
}

void Deployment::Remove(NodeId host) { free_address_ = places_.extract(host).mapped().address; }

Member Deployment::MemberOf(NodeId host) const {
  const Place& place = places_.at(host);
  return {.directory = {},
          .peer_address = place.address + ":1",
          .client_address = place.address + ":2",
          .peer_urls = "http://" + place.address + ":1",
          .name = "host" + std::to_string(host.value),
          .wants_vote = !place.stays_learner};
}

// The lists are current at each start. A later host is never the first in its own --join.
cluster::MembershipSettings Deployment::SettingsOf(const TestReplica& node) {
  const Member self = MemberOf(node.host());
  const bool is_founder = node.host().value <= founders_;
  cluster::MembershipSettings settings{
      .data = kNodeDirectory,
      .name = self.name,
      .needs_majority = needs_majority_,
      .is_new_cluster = is_founder,
      .uses_peer_urls = uses_peer_urls(),
      .stays_learner = !uses_peer_urls() && !self.wants_vote,
      .acts_as_etcd = way_ == Way::kTakeover,
      .advertised = {.client = self.client_address, .peer = self.peer_address},
      .new_cluster = random_.Next(),
      .new_directory = random_.Next(),
      .process = random_.Next()};
  std::string& list = uses_peer_urls() ? settings.initial_cluster : settings.join;
  for (const auto& [host, place] : places_) {
    const Member listed = MemberOf(host);
    list += list.empty() ? "" : ",";
    list += uses_peer_urls() ? listed.name + "=" + listed.peer_urls : listed.client_address;
  }
  if (way_ == Way::kTakeover && is_founder && node.id() == NodeId{}) {
    settings.etcd = EtcdFilesOf(node.host());
  }
  return settings;
}

// All members have the last write. Some have applied a few empty entries more, so any may found.
cluster::EtcdMember Deployment::EtcdFilesOf(NodeId host) const {
  constexpr std::uint64_t kLastWrite = 10;
  const auto id_of = [](NodeId each) { return NodeId{100 - 10 * each.value}; };
  cluster::EtcdMember files{.self = id_of(host),
                            .position = {.cluster = 1,
                                         .applied = kLastWrite + Mix64(etcd_seed_, host.value) % 3,
                                         .last_write = kLastWrite,
                                         .revision = 1},
                            .fingerprint = "database"};
  for (std::uint64_t each = 1; each <= founders_; ++each) {
    Member& member = files.members[id_of({each})] = MemberOf({each});
    member.client_address.clear();
  }
  return files;
}

}  // namespace firn::simulation
