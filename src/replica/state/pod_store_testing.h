// SPDX-License-Identifier: Apache-2.0
// An etcd store of many objects on a simulated disk, for tests of what operations cost.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "engine/cost_meter.h"
#include "replica/state/state_machine_testing.h"

namespace firn {

// Pods go to blob files, and the cache holds few of them.
inline Options PodOptions() {
  Options options = ReplicaOptions();
  options.memory_budget_bytes = 2 << 20;
  options.memtable_bytes = 512 << 10;
  options.table_bytes = 512 << 10;
  options.level0_bytes_max = 1 << 20;
  options.compression = Compression::kNone;
  return options;
}

class PodStore : public Replayer {
 public:
  static constexpr std::uint64_t kPodBytes = 600;

  explicit PodStore(const Options& options = PodOptions()) : Replayer(1, options) {}

  static std::string NameOf(std::uint64_t pod) {
    return "/pods/" + std::to_string(Mix64(pod, 1) >> 24);
  }
  const etcd::StoreState& state() { return machine().state().etcd; }

  // Applies the commands as one entry.
  void Run(const std::vector<etcd::Command>& commands) {
    std::vector<std::string> encoded;
    encoded.reserve(commands.size());
    std::vector<Command> group;
    for (const etcd::Command& command : commands) {
      encoded.push_back(etcd::Encode(command));
      group.push_back({.kind = Command::Kind::kEtcd, .operations = encoded.back()});
    }
    Apply(log_.Group(group));
  }
  // Creates or updates the pods in [first, end), a hundred in each revision.
  void PutPods(std::uint64_t first, std::uint64_t end) {
    const std::string value = IncompressibleBytes(random_, kPodBytes);
    while (first < end) {
      std::vector<std::string> keys;
      for (; first < end && keys.size() < 100; ++first) {
        keys.push_back(NameOf(first));
      }
      etcd::Txn txn;
      for (const std::string& key : keys) {
        txn.success.push_back({etcd::Put{.key = key, .value = value}});
      }
      Run({txn});
    }
  }
  void CompactHistory() { Run({etcd::Compact{static_cast<std::int64_t>(state().revision)}}); }
  // Runs a second of background work.
  void Settle() {
    for (int tick = 0; tick < 10; ++tick) {
      scheduler().Advance(std::chrono::milliseconds(100));
      scheduler().RunUntilIdle();
    }
  }
  // Empties the caches, and resets the counters of files().
  void Restart() {
    machine().FlushWithMinLogSegment({1}).value();
    Crash({}, random_);
  }

 private:
  LogWriter log_;
  Random random_{1};
};

}  // namespace firn
