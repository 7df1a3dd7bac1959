// SPDX-License-Identifier: Apache-2.0
//
// Group commit for durable writes. They gather here before they enter the log. The writer that
// completes a round leads it: it commits all of its requests and syncs them. Every other writer
// sleeps once, and one system call wakes them all.
//
// The writers that one round served return with their next writes a few microseconds apart. If the
// next round began with the first of them, the others would wait for two syncs. So a round is
// complete once it has as many writers as there were when the last one ended. Some may never
// return, so its first writer leads after a short sleep. If none has come by then, the next
// rounds do not wait. A lone writer never does (decision 23). Thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "base/event_count.h"
#include "base/mutex.h"

namespace firn {

struct CommitRequest;

class SyncGroup {
 public:
  using Requests = std::span<CommitRequest* const>;
  // Commits and syncs a round. Returns how long the next one may wait for its writers.
  using Leader = std::function<std::chrono::nanoseconds(Requests)>;

  static constexpr int kHastyRoundsMax = 63;

  explicit SyncGroup(Leader lead) : lead_(std::move(lead)) {}

  // Returns once `own` has been part of a round, in this order. Rounds run one at a time.
  void Join(Requests own) FIRN_EXCLUDES(mutex_);

  // How many writers wait for the next round to begin.
  std::size_t waiting_writers() const FIRN_EXCLUDES(mutex_);

 private:
  bool IsComplete() const FIRN_REQUIRES(mutex_) { return !is_running_ && writers_ >= expected_; }
  bool AwaitOthers(EventCount& end, std::uint32_t seen) FIRN_REQUIRES(mutex_);
  void Lead() FIRN_REQUIRES(mutex_);

  const Leader lead_;
  // Rounds use these in turn, so that the end of one does not wake the writers of the next.
  std::array<EventCount, 2> ends_;
  std::vector<CommitRequest*> running_;  // Leader only.

  mutable Mutex mutex_;
  ConditionVariable ended_;  // For the first writer of the next round.
  std::uint64_t next_round_ FIRN_GUARDED_BY(mutex_) = 0;
  bool is_running_ FIRN_GUARDED_BY(mutex_) = false;
  // The next round.
  std::vector<CommitRequest*> waiting_ FIRN_GUARDED_BY(mutex_);
  std::size_t writers_ FIRN_GUARDED_BY(mutex_) = 0;
  std::size_t expected_ FIRN_GUARDED_BY(mutex_) = 0;
  std::chrono::nanoseconds wait_max_ FIRN_GUARDED_BY(mutex_){0};
  // The rounds that begin without waiting: after the last futile wait, and how many are left.
  int hasty_rounds_ FIRN_GUARDED_BY(mutex_) = 0;
  int hasty_rounds_left_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn
