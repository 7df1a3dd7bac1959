// SPDX-License-Identifier: Apache-2.0
// What the calls and the feeds of a SimulatedConnection share.
#pragma once

#include <cstdint>
#include <map>

#include "base/random.h"
#include "simulation/database_context.h"

namespace firn::simulation {

class LinkUser;

struct SimulatedLink {
  std::uint64_t now() const { return context->cluster.now(); }
  // Returns the step at which a message arrives that is sent now.
  std::uint64_t DrawArrival() { return now() + random.Below(random.OneIn(40) ? 80 : 3); }
  // All test clusters have the same id, but a restore draws a new one.
  std::uint64_t ClusterIdOf(const TestReplica& node) const {
    return node.identity().cluster + restores;
  }

  DatabaseContext* context;
  Random random;
  bool fails_reads = true;  // At random, without a fault of the cluster.
  std::uint64_t restores = 0;
  // Reads whose snapshot has kept the keys that were live for the next entry, however old that is.
  std::uint64_t later_refreshes = 0;
  std::uint64_t unsettled_commits = 0;  // They have ended with an unknown outcome.
  std::uint64_t last_user = 0;
  std::map<std::uint64_t, LinkUser*> users{};
};

// A call, a feed or a snapshot. The client owns it, and the connection steps it.
class LinkUser {
 public:
  explicit LinkUser(SimulatedLink& link) : link_(link), id_(++link.last_user) {
    link_.users[id_] = this;
  }
  virtual ~LinkUser() { link_.users.erase(id_); }
  LinkUser(const LinkUser&) = delete;
  LinkUser& operator=(const LinkUser&) = delete;

  virtual void Step() {}
  // Call before a node stops.
  virtual void Disconnect(const TestReplica& /*node*/) {}

 protected:
  SimulatedLink& link() const { return link_; }

 private:
  SimulatedLink& link_;
  const std::uint64_t id_;
};

}  // namespace firn::simulation
