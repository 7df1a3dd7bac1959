// SPDX-License-Identifier: Apache-2.0
//
// Lets a claimant win the next piece against a writer that puts one piece after another.
//
// The claimant must learn where the log ends before it puts, while the writer knows. So a writer
// that syncs after each write wins every race. The claimant cannot aim further ahead, because a
// crash would then leave a hole in the log, which a restore must take for a lost piece.
//
// Instead, a claimant that keeps losing puts a request, and a busy writer that finds one pauses its
// log. A request decides nothing: conditional puts still order the two writers, and if the claimant
// dies, the writer resumes. Neither class is thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"

namespace firn {

// The claimant's side.
class HandoverRequest {
 public:
  explicit HandoverRequest(ArchiveStore& store) : store_(store) {}

  // Another writer has put this piece first. From the second loss on, this asks it to pause.
  Result<void> NoteLostRace(std::uint64_t piece);
  // Deletes the requests. One that stays has no effect on later writers.
  void Withdraw();

 private:
  ArchiveStore& store_;
  std::uint64_t lost_races_ = 0;
  std::vector<std::string> objects_;
};

// The writer's side.
class HandoverWatch {
 public:
  using Time = std::chrono::nanoseconds;

  // Call before each piece. Fails with kUnavailable during a pause. Only a busy writer asks the
  // store.
  Result<void> Check(ArchiveStore& store, std::uint64_t next_piece, Time now);

 private:
  // The writer measures its rate over a window of pieces, which starts here.
  std::uint64_t window_piece_ = 0;
  Time window_time_{0};
  std::string last_request_;  // Requests up to this name are served, or meant an earlier writer.
  Time paused_until_ = Time::min();
};

}  // namespace firn
