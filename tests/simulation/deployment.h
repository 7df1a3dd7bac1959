// SPDX-License-Identifier: Apache-2.0
// The operator's inventory: where each machine is, and the flags with which its server starts.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/random.h"
#include "cluster/membership/membership_settings.h"
#include "replica/replica_testing.h"

namespace firn::simulation {

class Deployment {
 public:
  // The seed chooses among --join with either --bootstrap, --initial-cluster and the takeover of an
  // etcd cluster.
  explicit Deployment(std::uint64_t seed);

  // Hosts 1 to founders() are listed from the start.
  std::uint64_t founders() const { return founders_; }
  bool uses_peer_urls() const { return way_ != Way::kJoin; }
  // The first entry has at least so many voters.
  std::uint64_t founding_voters() const {
    return uses_peer_urls() ? founders_ : needs_majority_ ? founders_ / 2 + 1 : 1;
  }

  // With `reuses_address`, the host takes that of the last removed one, if it is still free.
  void Add(NodeId host, bool stays_learner, bool reuses_address);
  void Move(NodeId host) { places_.at(host).address = NewAddress(); }
  void Remove(NodeId host);

  cluster::MembershipSettings SettingsOf(const TestReplica& node);
  // The record with which the host is announced, and the addresses that it must end up with.
  Member MemberOf(NodeId host) const;

 private:
  enum class Way : std::uint8_t { kJoin, kInitialCluster, kTakeover };
  struct Place {
    std::string address;  // Without a port.
    bool stays_learner = false;
  };

  std::string NewAddress() { return "machine" + std::to_string(++addresses_); }
  cluster::EtcdMember EtcdFilesOf(NodeId host) const;

  Random random_;
  const Way way_ = static_cast<Way>(random_.Below(3));
  const std::uint64_t founders_ = random_.OneIn(5) ? 5 : 3;
  const std::uint64_t etcd_seed_ = random_.Next();
  const bool needs_majority_ = random_.OneIn(2);
  std::uint64_t addresses_ = 0;
  std::string free_address_;
  std::map<NodeId, Place> places_;  // By host.
};

}  // namespace firn::simulation
