// SPDX-License-Identifier: Apache-2.0
//
// The keys that one attempt of a transaction asks the leader to hold. Not thread-safe.
//
// The leader cannot tell a body's writes outside its transaction from those of other clients. It
// would delay them until the hold times out. So a thread ends its own hold before it waits for it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include "db/remote/connection.h"
#include "db/write/key_set.h"
#include "db/write/keyspaces.h"
#include "db/write/write_gate.h"

namespace firn::remote {

using KeyspacesByNumber = std::map<std::uint32_t, Keyspaces::Reference>;

// Returns the stored keys that lie in the keyspace, which may be null, as ranges of the user's
// keys.
std::vector<ScanBounds> RangesOf(const Keyspaces::Reference& keyspace, const KeySet& stored);

class Hold {
 public:
  // Covers the stored keys of `footprint` that lie in `keyspaces`.
  Hold(const Footprint& footprint, KeyspacesByNumber keyspaces, std::chrono::milliseconds limit);

  // Makes the first request take this hold. A second one would wait for the first.
  void AddTo(ReadRequest& request);
  // Call at most once. An iterator may do so on another thread.
  void NoteGranted(const std::shared_ptr<ServerSnapshot>& snapshot) {
    snapshot_ = snapshot;
    is_granted_ = true;
  }
  bool is_requested() const { return is_requested_; }
  bool is_granted() const { return is_granted_; }
  void End();
  // Makes any write of this thread end the hold. That write may wait for another thread's hold,
  // whose body waits for this one.
  void YieldToAnyWrite() { yields_to_any_write_ = true; }

  // Call before each commit.
  static void MakeWayFor(const CommitRequest& request);

  const KeySet& keys() const { return keys_; }
  const HoldOutcome& outcome() const { return outcome_; }

  // Marks a hold, which may be null, as this thread's. Fibers may end their scopes in any order.
  class ThreadScope {
   public:
    explicit ThreadScope(std::shared_ptr<Hold> hold);
    ~ThreadScope();
    ThreadScope(const ThreadScope&) = delete;
    ThreadScope& operator=(const ThreadScope&) = delete;

   private:
    const std::shared_ptr<Hold> hold_;
  };

 private:
  std::shared_ptr<ServerSnapshot> LockSnapshot() const {
    return is_granted_ ? snapshot_.lock() : nullptr;
  }
  void AddRanges(const KeyspaceId& keyspace, std::vector<ScanBounds> ranges,
                 std::vector<ScanBounds> renewed);

  const KeyspacesByNumber keyspaces_;
  const std::chrono::milliseconds limit_;
  std::deque<ScanBounds> ranges_;
  std::vector<Span> spans_;  // They refer to keyspaces_ and ranges_.
  KeySet keys_;
  std::weak_ptr<ServerSnapshot> snapshot_;
  std::atomic<bool> is_requested_{false};
  std::atomic<bool> is_granted_{false};
  bool yields_to_any_write_ = false;
  HoldOutcome outcome_;
  Hold* next_of_thread_ = nullptr;
};

}  // namespace firn::remote
