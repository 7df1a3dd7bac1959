// SPDX-License-Identifier: Apache-2.0
//
// The time by which a cluster's keys expire (decision 46). As in a directory, it is elapsed time
// (base/elapsed_time.h), so no step of the wall clocks destroys a key (I-R45).
//
// The leader measures it with its own uptime, and puts its TimeRecord into the log. The others
// continue that record with their uptime, and correct it by the reports of the member that wrote
// it. So the time survives elections and restarts. It has a gap only if no running member has seen
// it pass.
//
// The record's wall clock is what a majority of the voters' clocks shows. Each member asks the
// others once per election timeout, and the round trip bounds the error of a reading. A majority of
// the clocks has then reached one time, and a majority has not passed another. The two are nearly
// equal unless a clock is wrong while another is unknown.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/elapsed_time.h"
#include "raft/types.h"
#include "replica/applier.h"
#include "replica/types/command.h"
#include "replica/types/driver_config.h"
#include "replica/types/peer_message.h"
#include "replica/types/replica_status.h"

namespace firn {

class ClusterClock {
 public:
  // The references must outlive the clock.
  struct Setup {
    const DriverConfig& config;
    const Clock& clock;
    PeerSender& peers;
    const RaftState& raft;
    const Applier& applier;
    std::function<bool(NodeId)> is_active;  // Whether Raft hears from the peer.
  };
  explicit ClusterClock(Setup setup) : setup_(std::move(setup)) {}

  void Tick();
  void ReceiveProbe(NodeId from, std::string_view bytes);
  void ReceiveReport(NodeId from, std::string_view bytes);

  // Returns nullopt until an entry of the current term is applied, and while the clocks of a
  // majority are unknown. If a further report could settle a doubt, it waits an election timeout.
  std::optional<ClusterTime> Read() { return Read(/*is_synchronized=*/false); }
  // Like Read, for a group that the leader proposes.
  std::optional<ClusterTime> ReadForGroup();
  // Whether the log lacks something that this member would need to tell its successor.
  bool SupersedesLog() const;

  // As of the last tick: what to add to Clock::SinceBoot for ClusterTime::now. While that is
  // unknown, this is an estimate.
  std::chrono::microseconds offset() const { return offset_; }
  // The same for the latest time that it may be, which is far ahead if that is unknown.
  std::chrono::microseconds offset_max() const { return is_known_ ? offset_ : Time::max() / 2; }
  const ClockStatus& status() const { return status_; }

 private:
  using Time = std::chrono::microseconds;

  // Bounds for a wall clock, less the local uptime.
  struct Offsets {
    Time low{0};
    Time high{0};
  };
  struct Reading {
    Offsets offsets;
    Time received_at{0};
  };

  const ReplicaState& applied() const { return setup_.applier.state(); }
  bool is_current() const { return applied().term == setup_.raft.hard.term; }
  bool may_log_record() const { return setup_.applier.cluster_level() >= kClusterLevel; }

  std::optional<ClusterTime> Read(bool is_synchronized);
  Time ReadUptime();
  std::optional<Offsets> Agree(Time own) const;
  void FollowLog();
  void AdvanceRecord(ClockReading reading, const Offsets& agreed);

  const Setup setup_;
  // Members on one machine, or on clones of one, must not take each other's uptime for their own.
  const std::uint64_t boot_ = setup_.clock.BootId() + (setup_.config.id.value << 32);
  std::uint64_t ticks_ = 0;
  std::uint64_t unknown_at_ = 0;  // The last tick without the readings of a majority.
  Time last_uptime_{0};
  std::map<NodeId, Reading> readings_;

  std::optional<TimeRecord> record_;       // Empty until the member has caught up with the log.
  std::optional<TimeRecord> logged_;       // The last applied record that FollowLog has seen.
  std::uint64_t awaits_report_until_ = 0;  // A tick. The author of `logged_` has not reported.
  bool has_proposed_ = false;

  Time offset_ = setup_.clock.ExactUnixNow() - std::chrono::floor<Time>(setup_.clock.SinceBoot());
  bool is_known_ = false;
  ClockStatus status_;
};

}  // namespace firn
