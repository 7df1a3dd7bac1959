// SPDX-License-Identifier: Apache-2.0
//
// The failures of a writer's duties, and when each is retried. Only a duty's own success clears its
// failure. Not thread-safe.
#pragma once

#include <chrono>
#include <map>
#include <optional>

#include "archive/setup/archive_health.h"
#include "archive/setup/archive_notice.h"
#include "firn/result.h"

namespace firn {

class DutyFailures {
 public:
  using Time = std::chrono::nanoseconds;

  // Records the result of a step. Returns a notice if the archive's owner should be told.
  std::optional<ArchiveNotice> Note(ArchiveDuty duty, const Result<void>& result, Time now);
  // Announces the first successful proof. A node's store that replaces another needs this, because
  // the owner may have been told that the earlier one was failing.
  void ExpectFirstProof() { announces_proof_ = true; }
  // Announces the duty's next failure, even if the duty is failing already.
  void AnnounceAgain(ArchiveDuty duty);
  // Lets each duty retry if its pause is over.
  void Tick(Time now);
  // Ends all pauses with the next tick.
  void ShortenPauses();

  bool has_failures() const { return !failures_.empty(); }
  bool IsFailing(ArchiveDuty duty) const { return failures_.contains(duty); }
  bool MayRun(ArchiveDuty duty) const { return !IsFailing(duty) || !failures_.at(duty).is_paused; }
  std::map<ArchiveDuty, Error> errors() const;

 private:
  struct Failure {
    Error error;
    Time since{0};
    Time retry_at{0};
    bool is_paused = true;
    bool is_announced = false;
  };

  std::map<ArchiveDuty, Failure> failures_;
  bool announces_proof_ = false;
};

}  // namespace firn
