// SPDX-License-Identifier: Apache-2.0
// Carries a read from a snapshot that has arrived at another member to the snapshot's owner, with
// the server's RelayCaller and RelayOwner. Their sizes are small, so most responses have parts.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "replica/cluster_testing.h"
#include "server/relay/relay_caller.h"
#include "server/relay/relay_owner.h"

namespace firn::simulation {

class Balancer {
 public:
  // Answers the requests for one snapshot.
  using Handler = std::function<std::string(std::string_view request)>;
  struct Reply {
    std::optional<server::RelayEnding> ending;
    std::string response;  // Empty if the snapshot is gone.
  };

  Balancer(TestCluster& cluster, std::uint64_t seed);
  ~Balancer() { cluster_.on_relay = nullptr; }
  Balancer(const Balancer&) = delete;
  Balancer& operator=(const Balancer&) = delete;

  // The call is abandoned when the result is destroyed. It never ends if `entry` stops.
  std::shared_ptr<Reply> Read(TestReplica& entry, const TestReplica& owner,
                              const std::shared_ptr<Handler>& snapshot, std::string_view request);
  void Step();
  // Call before a node stops.
  void Disconnect(const TestReplica& node) { relays_.erase(node.host()); }

 private:
  struct Relay {
    Relay(const server::RelayLink& link, std::uint64_t boot);

    std::vector<std::pair<server::RelayOwner::Ticket, std::string>> running;
    server::RelayCaller caller;
    server::RelayOwner owner;
  };

  Relay& RelayOf(const TestReplica& node);
  std::string Serve(std::string_view request) const;

  TestCluster& cluster_;
  Random random_;
  std::uint64_t last_token_ = 0;
  std::map<std::uint64_t, std::weak_ptr<Handler>> snapshots_;  // By token.
  std::map<NodeId, Relay> relays_;                             // By host.
};

}  // namespace firn::simulation
