// SPDX-License-Identifier: Apache-2.0
// Machines on one network whose servers may belong to different clusters.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "replica/cluster_testing.h"
#include "simulation/call_network.h"
#include "simulation/server_process.h"
#include "simulation/simulation.h"

namespace firn::simulation {

struct SiteHost {
  TestReplica& node;
  cluster::MembershipSettings settings;  // For the next start.
  std::unique_ptr<ServerProcess> process{};
  bool is_fenced = false;  // Its last process has stopped for good.

  // Whether it would accept a client's request.
  bool serves() const;
};
using SiteHosts = std::vector<SiteHost*>;

class Site {
 public:
  Site(std::uint64_t seed, SimulationReport& report);
  ~Site();
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;

  // A machine with an empty disk, which is down.
  SiteHost& Add(const std::string& name);
  void Start(const SiteHosts& hosts);
  void LosePower(const SiteHosts& hosts);
  void Steps(std::uint64_t count);
  // Steps until `holds`, or reports `otherwise` after 30 s.
  void Await(const std::function<bool()>& holds, const std::string& otherwise);
  // Retries a put through the host for at most `steps`. Returns whether it was acknowledged.
  bool Put(SiteHost& host, const std::string& key, std::uint64_t steps);

  void Violation(const std::string& text);
  bool has_failed() const { return !report_.violations.empty(); }

  Random random;
  TestCluster cluster;

 private:
  void Run(SiteHost& host);

  SimulationReport& report_;
  CallNetwork network_{cluster, random.Next()};
  std::deque<SiteHost> hosts_;
};

}  // namespace firn::simulation
