// SPDX-License-Identifier: Apache-2.0
//
// What the proofs of this open have shown, as a state machine. From any state, a success leads to
// kProved, a loss to kRepairing, and an unfinished check to kChecking. Any other failure leads from
// kProved to kInDoubt, and from kChecking to kUnproved. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace firn {

class ProofStatus {
 public:
  using Time = std::chrono::nanoseconds;
  enum class State : std::uint8_t {
    kUnproved,   // No proof has succeeded since the open or the last repair.
    kProved,     // The last proof succeeded.
    kInDoubt,    // An earlier proof succeeded, but the last one failed, for example in an outage.
    kRepairing,  // A proof found a loss. A new base and another proof must follow.
    kChecking,   // The known losses are repaired, but the full check has more to read.
  };

  // `unarchived_since` is when the lag began that an earlier open has left, or else now.
  void Start(Time unarchived_since) { unproved_since_ = unarchived_since; }
  void NoteSuccess(Time now) {
    state_ = State::kProved;
    proved_at_ = now;
  }
  void NoteFailure(Time now) {
    if (state_ == State::kProved) {
      state_ = State::kInDoubt;
      unproved_since_ = now;
    } else if (state_ == State::kChecking) {
      state_ = State::kUnproved;
    }
  }
  void NoteUnfinishedCheck() {
    state_ = State::kChecking;
    unproved_since_ = proved_at_.value_or(unproved_since_);
  }
  // The loss may date from right after the last success, so the lag counts from then.
  void NoteLoss(std::uint64_t base_request) {
    state_ = State::kRepairing;
    repair_request_ = base_request;
    unproved_since_ = proved_at_.value_or(unproved_since_);
    ++losses_;
  }
  void set_beyond_repair(bool is_beyond_repair) { is_beyond_repair_ = is_beyond_repair; }

  bool is_proved() const { return state_ == State::kProved; }
  bool is_checking() const { return state_ == State::kChecking; }
  bool is_repairing() const { return state_ == State::kRepairing; }
  // Whether a proof has succeeded, and none has found a loss since.
  bool trusts_uploads() const { return is_proved() || state_ == State::kInDoubt; }
  // Whether the newest base has a table with lost blocks, which no upload can repair.
  bool is_beyond_repair() const { return is_beyond_repair_; }
  // The result of BaseSchedule::RequestBase for the last repair.
  std::uint64_t repair_request() const { return repair_request_; }
  // Since when a restore may have been impossible.
  std::optional<Time> unproved_since() const {
    return is_proved() ? std::nullopt : std::optional(unproved_since_);
  }
  std::optional<Time> proved_at() const { return proved_at_; }
  std::uint64_t losses() const { return losses_; }

 private:
  State state_ = State::kUnproved;
  Time unproved_since_{0};
  std::optional<Time> proved_at_;
  std::uint64_t repair_request_ = 0;
  std::uint64_t losses_ = 0;
  bool is_beyond_repair_ = false;
};

}  // namespace firn
