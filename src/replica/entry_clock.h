// SPDX-License-Identifier: Apache-2.0
//
// Relates the log to the wall clock, for archives. The leader puts its time into each group, so an
// entry has the same time on every member, however late that applies it.
//
// A member with an archive also confirms every second that it has all of the cluster's writes. In
// an idle cluster it writes a time mark now and then, which proves to a restore that nothing else
// was written before. The mark after a start also shows which history the cluster has continued.
//
// Runs on the driver's thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/stamp.h"
#include "base/strong_id.h"
#include "raft/types.h"
#include "replica/applier.h"
#include "replica/node/driver_context.h"
#include "replica/types/command.h"
#include "replica/types/requests.h"

namespace firn {

class EntryClock {
 public:
  // The references must outlive the clock, and the clock the replies to `read`.
  struct Setup {
    const DriverContext& context;
    const RaftState& raft;
    const Applier& applier;
    std::function<void(ReadCallback)> read;
    std::function<void(const Command&, CommandWaiter&)> submit;
  };
  explicit EntryClock(Setup setup) : setup_(std::move(setup)) {}

  // For the leader's next group.
  LeaderTime ReadForGroup();
  // Call if that group was appended.
  void NoteAppended() { appended_era_ = read_era_; }

  // Submits a time mark.
  void Mark(CommandCallback reply);

  // `latest` is the store's last sequence.
  void Tick(SequenceNumber latest);
  // See ReplicaStatus.
  std::chrono::milliseconds BehindFor() const;

 private:
  bool has_archive() const { return setup_.context.node.archive != nullptr; }
  bool IsCurrent() const;
  bool LacksStampSinceStart() const;
  void Confirm();

  const Setup setup_;
  const Clock& clock_ = setup_.context.scheduler.clock();
  Stamper stamper_{clock_};
  std::uint64_t read_era_ = 1;
  std::uint64_t appended_era_ = 1;

  const std::chrono::nanoseconds started_at_ = clock_.Now();
  std::optional<std::chrono::nanoseconds> current_at_;  // All earlier writes are applied.
  bool is_confirming_ = false;
  std::optional<Stamp> stamp_at_start_;  // When the member was first current.

  const std::string mark_ = EncodeTimeMark();
  SequenceNumber latest_;
  std::chrono::nanoseconds written_at_ = started_at_;
  std::chrono::nanoseconds may_mark_at_ = started_at_;
};

}  // namespace firn
