// SPDX-License-Identifier: Apache-2.0
//
// What the driver shares with its components: its configuration and its dependencies.
#pragma once

#include <cstdint>
#include <string>

#include "env/scheduler.h"
#include "replica/lanes.h"
#include "replica/node_directory.h"
#include "replica/peer_message.h"
#include "replica/timings.h"

namespace firn {

// A batch applies about this much, so that no reply waits for the rest of a long backlog.
inline constexpr std::uint64_t kAppliedBytesPerBatch = std::uint64_t{1} << 20;

struct DriverConfig {
  NodeId id{};
  std::uint64_t seed = 0;
  // Random per run, so that proposal ids, read contexts and checkpoint ids never repeat.
  std::uint64_t boot = 0;
  std::uint64_t election_ticks = 10;
  std::uint64_t group_bytes_max = std::uint64_t{1} << 20;
  std::uint64_t waiting_bytes_max = std::uint64_t{32} << 20;  // Limit on queued commands.
  std::uint64_t log_bytes_kept = std::uint64_t{64} << 20;     // Retained for peers to catch up.
  // A follower drops appends while more committed bytes than this wait to be applied.
  std::uint64_t apply_backlog_bytes_max = std::uint64_t{64} << 20;
  // Under load, delay commands and reads to batch them. The owner bounds the delay (StopBatching).
  bool delays_batches = false;
  std::uint64_t disk_timeout_ticks = 600;           // A write that takes longer stops the node.
  std::uint64_t history_checksum_interval = 1'024;  // Entries between checksum comparisons.
  std::uint64_t row_checksum_interval = std::uint64_t{1} << 20;  // See RowHashInterval.
  std::uint64_t scrub_round_ticks = 200;                         // See LogScrubber.
  std::uint64_t scrub_rounds_per_reread = 5;
  ReplicaTimings* timings = nullptr;  // Optional. Must outlive the driver.
};

// The driver's owner: a Replica, or a simulated node in tests.
class DriverHost {
 public:
  virtual ~DriverHost() = default;
  // Requests a Driver::Turn. Called on any thread; must be quick and not call back.
  virtual void Wake() = 0;
  // Called when the store is replaced or the etcd state or cluster level changes, before any reply
  // that depends on it. Runs on the apply lane, or on the driver's thread while that lane is idle.
  virtual void OnStoreChanged(const StateMachine& machine) = 0;
  // Called on the driver's thread when the members may have changed, before any reply that depends
  // on it.
  virtual void OnMembersChanged(const ReplicaState& state) = 0;
};

// The references must outlive the driver.
struct DriverContext {
  DriverConfig config;
  const NodeSetup& node;
  PeerSender& peers;
  DriverHost& host;
  FileSystem& files = *node.environment.files;
  Scheduler& scheduler = *node.environment.scheduler;

  // Runs after the transfer jobs already queued. If it fails, a restart cleans up.
  void RemoveInBackground(const std::string& path) const {
    scheduler.Submit(kWholeStoreLane,
                     [this, path] { static_cast<void>(RemoveDirectory(files, path)); });
  }
};

}  // namespace firn
