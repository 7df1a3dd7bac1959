// SPDX-License-Identifier: Apache-2.0
//
// The time by which keys expire: what a majority of the voters' clocks shows (decision 46). A
// minority of wrong clocks, the leader's included, therefore expires nothing early (I-R45).
//
// Each member asks the others for their wall clocks once per election timeout, and advances each
// reading by its own monotonic clock. The round trip bounds the error of a reading. A majority of
// the clocks has then reached one time, and a majority has not passed another. The true time lies
// between the two, and they are nearly equal unless a clock is wrong while another is unknown. Keys
// expire by the earlier time, and their lifetimes count from the later one.
//
// A majority can be wrong too, above all in a cluster of one. As in the library, the floor then
// follows a step forward only after ten minutes, and until then the time can be turned back. It
// never passes the floor: if the clocks are set back further, it runs slow until they catch up.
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
#include "db/version/confirmed_clock.h"
#include "raft/types.h"
#include "replica/state/replica_state.h"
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
    const ReplicaState& applied;
    std::function<bool(NodeId)> is_active;  // Whether Raft hears from the peer.
  };
  explicit ClusterClock(Setup setup) : setup_(std::move(setup)) {}

  // `is_current`: an entry of the current term is applied.
  void Tick(bool is_current);
  void ReceiveProbe(NodeId from, std::string_view bytes);
  void ReceiveReport(NodeId from, std::string_view bytes);

  // Returns nullopt while the clocks of a majority are unknown. If the first ones disagree, it does
  // so for another election timeout, in which the others can answer.
  std::optional<ClusterTime> Read();

  // As of the last tick: what to add to the monotonic clock for ClusterTime::now, or for the wall
  // clock if that is unknown.
  std::chrono::microseconds offset() const { return offset_; }
  // The same for the latest time that it may be, which is far ahead if that is unknown.
  std::chrono::microseconds offset_max() const {
    return is_known_ ? offset_ + status_.uncertainty : Time::max() / 2;
  }
  const ClockStatus& status() const { return status_; }

 private:
  using Time = std::chrono::microseconds;

  // Bounds for a wall clock, less the local monotonic clock.
  struct Offsets {
    Time low{0};
    Time high{0};
  };
  struct Reading {
    Offsets offsets;
    Time received_at{0};
  };
  struct AgreedClock final : Clock {
    std::chrono::nanoseconds Now() const override { return monotonic; }
    UnixTime UnixNow() const override { return wall; }

    Time monotonic{0};
    UnixTime wall{0};
  };
  // While the time is ahead of the clocks: what it was at a reading of the monotonic clock.
  struct Anchor {
    Time time{0};
    Time monotonic{0};
  };

  Time ReadMonotonic();
  std::optional<Offsets> Agree(Time own) const;
  // Returns the offset of the cluster's time if that is beyond `high`.
  std::optional<Time> OffsetIfAhead(Time monotonic, Time high);

  const Setup setup_;
  std::uint64_t ticks_ = 0;
  std::uint64_t unknown_at_ = 0;  // The last tick without the readings of a majority.
  Time last_monotonic_{0};
  std::map<NodeId, Reading> readings_;
  AgreedClock agreed_;
  std::optional<ConfirmedClock> confirmed_;
  std::optional<Anchor> ahead_;
  Time offset_ = setup_.clock.ExactUnixNow() - std::chrono::floor<Time>(setup_.clock.Now());
  bool is_known_ = false;
  ClockStatus status_;
};

}  // namespace firn
