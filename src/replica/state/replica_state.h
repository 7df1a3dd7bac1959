// SPDX-License-Identifier: Apache-2.0
//
// What a replica knows besides its rows. It accompanies every write to the engine, so every flush
// persists it (I-R4).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/elapsed_time.h"
#include "base/stamp.h"
#include "base/strong_id.h"
#include "etcd/store.h"
#include "firn/result.h"
#include "format/expiry.h"
#include "raft/types.h"
#include "replica/types/member.h"

namespace firn {

struct Retention;

// The metadata that results from applying the log up to `index`.
struct ReplicaState {
  LogIndex index;
  Term term;
  Membership membership;
  std::map<NodeId, Member> members;
  NodeId largest_node;           // The highest id ever used; ids are never reused (I-R8).
  std::uint64_t clock_ms = 0;    // Replicated clock: total elapsed time reported by leaders.
  std::uint64_t checksum = 0;    // Covers every applied entry and its outcomes.
  WalNumber min_log_segment{1};  // Local to this node: see RaftLogSetup::min_live.
  etcd::StoreState etcd{};
  // The first unused revision while revisions run ahead of the index; otherwise 0.
  std::uint64_t revision_floor = 0;
  Stamp stamp{};  // Of the last group that had its leader's time. In era 0 before the first.
  // Rows expire by `time`, which never returns to before its floor. 0 until a group has a
  // ClusterTime.
  UnixTime time{0};
  UnixTime time_floor{0};
  std::optional<TimeRecord> time_record{};  // The last one that a group has carried.

  // Add it to a stored time to get the wall clock's, which clients give and get.
  UnixTime wall_offset() const { return time_record ? time_record->offset : UnixTime{0}; }

  friend bool operator==(const ReplicaState&, const ReplicaState&) = default;
};
std::string Encode(const ReplicaState& state);
// kCorruption, kUnsupported.
Result<ReplicaState> DecodeReplicaState(std::string_view bytes);

// How much history of the etcd rows, and which expired rows, the engine must retain.
Retention RetentionOf(const ReplicaState& state);

inline constexpr int kOrdinalBits = 16;

// The revision of the first operation of the entry that follows this state.
std::uint64_t FirstRevisionAfter(const ReplicaState& state);

}  // namespace firn
