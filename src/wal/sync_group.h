// SPDX-License-Identifier: Apache-2.0
//
// Decides how long a sync waits for more writers. The writers that one sync served return with
// their next records a few microseconds apart. If the next sync started with the first of them, the
// others would wait for two syncs. It therefore starts once as many writers have joined as were
// waiting when the last sync ended, or after kPauses pauses. If waiting does not pay off because
// the writers are busy elsewhere, it backs off exponentially.
//
// All methods except AwaitOthers require the log's mutex.
#pragma once

#include <algorithm>
#include <atomic>

namespace firn::wal {

class SyncGroup {
 public:
  static constexpr int kPauses = 100;
  static constexpr int kSyncsWithoutPauses = 63;  // Backoff limit, in consecutive syncs.

  // Registers a writer. `is_covered` means that the sync in flight already covers its records.
  void Join(bool is_covered) {
    waiters_.fetch_add(1, std::memory_order_relaxed);
    covered_ += is_covered ? 1 : 0;
  }

  // The sync leader calls this before Begin to let other writers join.
  template <typename Pause>
  void AwaitOthers(Pause&& pause) {
    if (IsComplete()) {
      return;
    }
    if (without_pauses_ > 0) {
      --without_pauses_;
      return;
    }
    for (int i = 0; i < kPauses && !IsComplete(); ++i) {
      pause();
    }
    backoff_syncs_ = IsComplete() ? 0 : std::min(2 * backoff_syncs_ + 1, kSyncsWithoutPauses);
    without_pauses_ = backoff_syncs_;
  }

  // Starts a sync that covers every writer that has joined.
  void Begin() { covered_ = waiters_.load(std::memory_order_relaxed); }

  void End() {
    expected_ = waiters_.fetch_sub(covered_, std::memory_order_relaxed);
    covered_ = 0;
  }

 private:
  bool IsComplete() const { return waiters_.load(std::memory_order_relaxed) >= expected_; }

  std::atomic<int> waiters_{0};  // Writers whose records are not known to be synced.
  int covered_ = 0;              // How many of them the sync in flight covers.

  // Owned by the sync leader.
  int expected_ = 0;
  int backoff_syncs_ = 0;  // Current backoff; grows with each wait that times out.
  int without_pauses_ = 0;
};

}  // namespace firn::wal
