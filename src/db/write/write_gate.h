// SPDX-License-Identifier: Apache-2.0
//
// Lets a thread hold back the writes to the keys that its transaction reads, so that it cannot
// conflict. The holder runs the program's code, which may wait for one of those writers. So a hold
// has a time limit, after which the first thread that waits for it ends it
// (docs/internals/invariants.md I-E28). Only progress depends on the gate: every commit is still
// validated.
//
// Holds whose footprints conflict take turns in order of arrival, and others run side by side. A
// hold gets a rank when its turn comes, and a writer when it arrives. Each then waits only for
// lower ranks, so nothing starves or deadlocks. A holder's writes have the rank of its hold. If
// they leave its footprint, they therefore wait for older holds, and disturb younger ones.
//
// A writer or a hold stops waiting once a key that it renews is about to expire
// (db/read/expiry_margin.h). The holds that it passes stay.
//
// While nothing is held, a write costs the commit leader one load. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "db/write/commit_request.h"
#include "db/write/key_set.h"
#include "env/scheduler.h"
#include "firn/result.h"

namespace firn {

struct HoldOutcome {
  bool has_timed_out = false;
  // Another hold has delayed the holder, written to its keys, or ended this one.
  bool is_disturbed = false;
  bool has_yielded = false;  // On a cluster: it has ended for a write of its thread to other keys.
  KeySet own_writes;         // The keys of the holder's writes that touched the hold.
};

class WriteGate {
  struct HoldState;

 public:
  // Holds back the writes to `keys.reads` for its lifetime, or until it times out.
  class Hold {
   public:
    // Waits for its turn. Within another hold of this thread it begins at once, and ends with that
    // hold at the latest.
    Hold(WriteGate& gate, const Footprint& keys, std::chrono::nanoseconds limit);
    ~Hold();
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;

    HoldOutcome outcome() const;

   private:
    const ProcessMark mark_;  // A forked child leaves the gate alone.
    WriteGate& gate_;
    // On the heap, because other threads cannot read the stack of a suspended greenlet.
    const std::shared_ptr<HoldState> state_;
  };

  // Like ShortestLifeOf, for stored keys. The waiting thread calls it, without the mutex.
  using LifeLookup = std::function<std::chrono::milliseconds(std::span<const std::string>)>;
  WriteGate(Scheduler& scheduler, LifeLookup shortest_life_of)
      : scheduler_(scheduler), shortest_life_of_(std::move(shortest_life_of)) {}

  // For the commit leader. Exact for requests that join the queue after a Hold is constructed.
  bool has_holds() const { return has_holds_.load(std::memory_order_relaxed); }
  bool Stops(const CommitRequest& request) const FIRN_EXCLUDES(mutex_);

  // Waits for the holds on the keys of a valid batch, and calls `commit`, which must bypass the
  // gate. New holds on those keys wait for it.
  Result<void> Pass(std::string_view operations, const std::function<Result<void>()>& commit)
      FIRN_EXCLUDES(mutex_);
  // Ends the holds that have begun.
  void ForceOpen() FIRN_EXCLUDES(mutex_);

 private:
  using HoldPredicate = std::function<bool(const HoldState&)>;
  struct Writer {
    std::string_view operations;
    std::uint64_t rank;
  };
  struct Waiter {
    std::function<std::vector<std::string>()> renewed_keys;
    std::chrono::nanoseconds began;
    std::chrono::nanoseconds next_check = began;
    std::chrono::nanoseconds stops_at = std::chrono::nanoseconds::max();
    bool has_stopped = false;
  };

  // Returns the match that arrived first, or null.
  std::shared_ptr<HoldState> FindHold(const HoldPredicate& matches) const FIRN_REQUIRES(mutex_);
  std::shared_ptr<HoldState> HoldOfThisThread() const FIRN_REQUIRES(mutex_);
  void AwaitTurn(HoldState& hold) FIRN_REQUIRES(mutex_);
  // Returns whether it had to wait.
  bool AwaitHolds(Waiter& waiter, const HoldPredicate& blocks) FIRN_REQUIRES(mutex_);
  // Returns false at the deadline, and true once `done` holds or the waiter has stopped.
  bool Await(Waiter& waiter, ConditionVariable& changed, const std::function<bool()>& done,
             std::chrono::nanoseconds deadline = std::chrono::nanoseconds::max())
      FIRN_REQUIRES(mutex_);
  void CheckExpiry(Waiter& waiter) FIRN_REQUIRES(mutex_);
  void EndHolds(const HoldPredicate& matches) FIRN_REQUIRES(mutex_);

  Scheduler& scheduler_;
  const LifeLookup shortest_life_of_;
  std::atomic<bool> has_holds_{false};  // Changes under the mutex.
  mutable Mutex mutex_;
  ConditionVariable changed_;
  std::uint64_t last_number_ FIRN_GUARDED_BY(mutex_) = 0;  // For arrivals and ranks.
  std::vector<std::shared_ptr<HoldState>> holds_ FIRN_GUARDED_BY(mutex_);  // In order of arrival.
  std::list<Writer> writers_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
