// SPDX-License-Identifier: Apache-2.0
//
// Lets a simple token expire some time after its last use on any member.
//
// The issuer signs a first deadline into the token. Deadlines are rounded up to a twelfth of the
// lifetime, so a use rarely moves one. If it does, the member notes the new deadline in the store,
// in the background (docs/internals/format/replica-state.md, "Uses of tokens"). Members read those
// notes only once the deadline that they know has passed. Times count from the Unix epoch.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/mutex.h"
#include "cluster/member/blocking_replica.h"
#include "env/owned_lane.h"

namespace firn::server {

// What this member knows of one token.
struct TokenDeadline {
  // `first` is absent if the issuer has signed none.
  TokenDeadline(std::string_view signature, std::optional<std::chrono::seconds> first);

  bool HasPassed(std::chrono::seconds now) const { return now >= time.load(); }

  const std::string rows;  // The prefix of its notes.
  const bool is_signed;
  std::atomic<std::chrono::seconds> time;
};

// Returns the deadline of a token that is issued or used during the second `now`.
std::chrono::seconds DeadlineAfter(std::chrono::seconds now, std::chrono::milliseconds ttl);

class IdleTokens {
 public:
  // The lane must be drained before this object is destroyed.
  IdleTokens(cluster::BlockingReplica blocking, OwnedLane& workers, std::chrono::milliseconds ttl)
      : blocking_(std::move(blocking)), workers_(workers), ttl_(ttl) {}

  // If the deadline has passed, raises it to the latest noted one. May block on disk I/O.
  Result<void> Refresh(TokenDeadline& deadline, std::chrono::seconds now) FIRN_EXCLUDES(mutex_);
  // Records a use, unless the deadline has passed. Returns whether the token is valid. Cheap.
  bool Use(TokenDeadline& deadline, std::chrono::seconds now) FIRN_EXCLUDES(mutex_);
  // Call periodically, to write the notes that have had to wait.
  void MaybeNoteInBackground() FIRN_EXCLUDES(mutex_);

 private:
  using Notes = std::map<std::string, std::chrono::seconds>;  // By TokenDeadline::rows.

  void Note() FIRN_EXCLUDES(mutex_);

  const cluster::BlockingReplica blocking_;
  OwnedLane& workers_;
  const std::chrono::milliseconds ttl_;
  Mutex mutex_;
  Notes unwritten_ FIRN_GUARDED_BY(mutex_);
  bool is_busy_ FIRN_GUARDED_BY(mutex_) = false;
  std::chrono::seconds used_at_ FIRN_GUARDED_BY(mutex_){0};  // When the last note was made.
  std::chrono::seconds swept_step_{0};                       // Only for Note.
};

}  // namespace firn::server
