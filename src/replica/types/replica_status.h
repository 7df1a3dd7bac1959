// SPDX-License-Identifier: Apache-2.0
//
// What a running node reports about itself and its cluster.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "raft/types.h"
#include "replica/types/member.h"

namespace firn {

struct MemberStatus {
  NodeId id;
  Member member;
  bool is_learner = false;
  // Known only to the leader; zero and false on other nodes.
  LogIndex match;  // The last entry that it has written.
  bool is_active = false;
  bool gets_snapshot = false;
};

// Shows a repair to a reader who missed it: one can begin and end between two looks at the status.
struct RepairHistory {
  std::uint64_t count = 0;
  std::string last_damage{};
};

// Why writes through a member cannot commit, other than the lack of a leader.
enum class WriteObstacle : std::uint8_t {
  kNone,
  kCutOff,       // It leads, and its data reaches no quorum.
  kNoCommits,    // It leads, and no quorum writes its entries.
  kBrokenLink,   // Data is stalled between it and the leader.
  kStuckLeader,  // The leader reports that it cannot commit or apply.
  kHungDisk,     // Its own log write does not return.
  kFullDisk,     // It follows, and has become unfit for lack of space.
  kLagging,      // It follows, and applies entries too late.
};
// Empty for kNone.
std::string_view Describe(WriteObstacle obstacle);

// How the members' clocks relate to the cluster's time (cluster_clock.h). All 0 if they agree.
struct ClockStatus {
  std::chrono::milliseconds own_error{0};  // This member's clock, less that of the majority.
  // No majority of the reachable clocks agrees, so absolute times may be wrong by this much.
  std::chrono::milliseconds uncertainty{0};
  // The wall time may be this far ahead: the clocks have jumped, and no time server vouches for it.
  std::chrono::milliseconds time_ahead{0};
};

// Only the leader has holds.
struct HoldStatus {
  std::uint64_t granted = 0;
  std::uint64_t waiting = 0;
  std::uint64_t waiting_writes = 0;
};

// May be slightly stale.
struct ReplicaStatus {
  RaftState raft;
  LogIndex applied;
  LogIndex durable;                   // The last entry that is synced here.
  std::vector<MemberStatus> members;  // As applied here.
  std::uint64_t waiting_bytes = 0;    // Size of the commands not yet proposed.
  std::uint64_t write_overdue_ticks = 0;
  bool needs_space = false;    // The disk is full.
  std::uint64_t checksum = 0;  // Covers all applied entries.
  // Writes that were acknowledged before this process started may still be missing here, or the
  // node cannot advance until it has fetched a snapshot.
  bool is_catching_up = false;
  std::optional<Error> failure;  // Why the node stopped.
  // These name the file, and are empty if all is well.
  std::string store_damage;  // The store awaits another member's copy.
  std::string doubt;         // The node may have lost entries or its vote, and awaits a leader.
  bool is_stale = false;     // These three are from Fitness.
  bool is_apply_stuck = false;
  bool is_unfit = false;
  RepairHistory store_repairs{};  // Counts a store once it is replaced.
  RepairHistory doubts{};         // Counts a doubt when it begins.
  // Only with an archive: for how long the node may have missed the cluster's writes.
  std::chrono::milliseconds behind_for{0};
  bool awaits_cold_row = false;  // The next entry waits for the archive's store.
  WriteObstacle write_obstacle = WriteObstacle::kNone;
  ClockStatus clock{};
  HoldStatus holds{};
};

// Empty if a write through this running member can commit, or if it leads and only lacks disk
// space. No health check may pass otherwise.
std::string_view WhyWritesFail(const ReplicaStatus& status);

}  // namespace firn
