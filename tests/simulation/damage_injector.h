// SPDX-License-Identifier: Apache-2.0
// Flips bits in, truncates and deletes files of every kind on a minority of the voters. A node
// counts as damaged until its files are intact again, whether or not it has noticed.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/random.h"
#include "replica/cluster_testing.h"
#include "replica/replica_testing.h"
#include "simulation/archives.h"

namespace firn::simulation {

class DamageInjector {
 public:
  DamageInjector(TestCluster& cluster, Archives& archives, std::uint64_t seed)
      : cluster_(cluster), archives_(archives), random_(seed) {}

  // Damages up to three files of `node`, unless that would exceed `victims_max` damaged nodes.
  void Strike(TestReplica& node, std::size_t victims_max);
  // These cut each segment of the log in half, and flip a bit in each local table. No other node
  // may be damaged.
  void StrikeLog(TestReplica& node);
  void StrikeTables(TestReplica& node);
  // Forgets the nodes that have healed, and returns how many are left.
  std::size_t CountVictims();
  void Forget(NodeId host) { victims_.erase(host); }

  // How many files were damaged, by kind and way: ".wal truncated".
  const std::map<std::string, std::uint64_t>& counts() const { return counts_; }
  // What was damaged and when the nodes healed, a line each.
  const std::string& description() const { return description_; }

 private:
  struct Victim {
    // IDENTITY and VOTE hold the only two copies of the identity. Losing both is losing the disk.
    std::string spared;
    // No check sees a table that a flush has written, and has yet to install.
    bool has_damaged_table = false;
  };

  void DamageFile(TestReplica& node, Victim& victim);

  TestCluster& cluster_;
  Archives& archives_;
  Random random_;
  std::map<NodeId, Victim> victims_;  // By host.
  std::map<std::string, std::uint64_t> counts_;
  std::string description_;
};

}  // namespace firn::simulation
