// SPDX-License-Identifier: Apache-2.0
//
// Notices a disk that has stopped or is full, and says what follows. A leader with such a disk
// keeps its followers from electing one that could work: it is to hand over, and if that does not
// help, to step down. A disk that does not come back ends the node; one that is full may have
// space again. Knows no clock: time is ticks.
#pragma once

#include <algorithm>
#include <cstdint>

namespace firn {

class DiskStallDetector {
 public:
  // A write may take so many ticks.
  DiskStallDetector(std::uint64_t election_ticks, std::uint64_t patience_ticks)
      : election_ticks_(election_ticks), patience_ticks_(patience_ticks) {}

  enum class Advice : std::uint8_t { kGoOn, kHandOver, kGiveUp };
  // Each tick: whether a write is under way, and whether something waits for space.
  Advice Tick(bool is_writing, bool is_full, bool is_leader) {
    write_ticks_ = is_writing ? write_ticks_ + 1 : 0;
    full_ticks_ = is_full ? full_ticks_ + 1 : 0;
    if (write_ticks_ > patience_ticks_) {
      return Advice::kGiveUp;
    }
    return is_leader && overdue_ticks() == election_ticks_ ? Advice::kHandOver : Advice::kGoOn;
  }

  // How a write has ended.
  void NoteWritten() {
    write_ticks_ = 0;
    log_is_full_ = false;
  }
  void NoteNoSpace() {
    write_ticks_ = 0;  // The disk has answered.
    log_is_full_ = true;
  }

  // Whether the last write found no space.
  bool log_is_full() const { return log_is_full_; }
  bool is_stalled() const { return overdue_ticks() >= 2 * election_ticks_; }
  // For how long the disk has not finished the write that it has.
  std::uint64_t write_ticks() const { return write_ticks_; }

 private:
  std::uint64_t overdue_ticks() const { return std::max(write_ticks_, full_ticks_); }

  const std::uint64_t election_ticks_;
  const std::uint64_t patience_ticks_;
  std::uint64_t write_ticks_ = 0;
  std::uint64_t full_ticks_ = 0;
  bool log_is_full_ = false;
};

}  // namespace firn
