// SPDX-License-Identifier: Apache-2.0
#include "replica/disk_health.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace firn {
namespace {

// Election timeouts between attempts to hand over by a leader that is low on space. It still serves
// deletes, and the disks of a cluster tend to fill together, so it waits longer each time that the
// leadership is handed back. An election that it wins says nothing about the other disks.
constexpr std::array<std::uint64_t, 4> kLowSpaceHandOverIntervals = {6, 6, 24, 120};

}  // namespace

bool DiskHealth::IsFull() const {
  return is_log_full_ ||
         (!node_.machine->HasRoom() && node_.machine->engine().for_replica().lacks_space());
}

bool DiskHealth::IsLowOnSpace() const {
  return node_.machine->engine().for_replica().is_low_on_space();
}

Result<bool> DiskHealth::Tick(const Activity& activity) {
  ++ticks_;
  write_ticks_ = activity.is_writing ? write_ticks_ + 1 : 0;
  left_behind_ticks_ += activity.is_writing && activity.others_serve ? 1 : 0;
  if (left_behind_ticks_ > context_.config.disk_timeout_ticks) {
    return Error{ErrorCode::kIo, context_.node.directory + ": a log write has been stalled for " +
                                     std::to_string(write_ticks_) + " ticks"};
  }
  full_ticks_ = IsFull() ? full_ticks_ + 1 : 0;
  low_ticks_ = IsLowOnSpace() && activity.is_leader ? low_ticks_ + 1 : 0;
  const std::uint64_t timeout = context_.config.election_ticks;
  const bool should_hand_over =
      full_ticks_ == timeout || (low_ticks_ == timeout && ticks_ >= next_low_space_hand_over_);
  const auto& intervals = kLowSpaceHandOverIntervals;
  if (should_hand_over) {
    has_tried_to_hand_over_ = true;
    next_low_space_hand_over_ = ticks_ + intervals.front() * timeout;
  } else if (ticks_ > next_low_space_hand_over_ + intervals.back() * timeout) {
    hand_backs_ = 0;
  }
  low_ticks_ %= timeout;
  return should_hand_over;
}

void DiskHealth::NoteHandOverToThis() {
  if (std::exchange(has_tried_to_hand_over_, false)) {
    const auto& intervals = kLowSpaceHandOverIntervals;
    hand_backs_ = std::min<std::uint64_t>(hand_backs_ + 1, intervals.size() - 1);
    next_low_space_hand_over_ +=
        (intervals[hand_backs_] - intervals.front()) * context_.config.election_ticks;
  }
}

}  // namespace firn
