// SPDX-License-Identifier: Apache-2.0
//
// Whom a sync of the log serves, and whom it waits for (group commit). Writers whose records one
// sync made durable come back with their next ones a few microseconds apart. Began the next sync
// with the first of them, the others would wait for it and then for their own. So it begins when as
// many have asked as there were when the last one ended, or after some pauses. Where these are in
// vain, since the writers have more to do in between, fewer and fewer syncs try them.
//
// The log's mutex is held by whoever calls anything but AwaitOthers.
#pragma once

#include <algorithm>
#include <atomic>

namespace firn::wal {

class SyncGroup {
 public:
  static constexpr int kPauses = 100;
  static constexpr int kSyncsWithoutPauses = 63;  // At most, one after another.

  // A writer asks for a sync. Whether the one under way covers its records already.
  void Join(bool is_covered) {
    asking_.fetch_add(1, std::memory_order_relaxed);
    covered_ += is_covered ? 1 : 0;
  }

  // Before Begin, by the one who is to sync; others join meanwhile.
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
    in_vain_ = IsComplete() ? 0 : std::min(2 * in_vain_ + 1, kSyncsWithoutPauses);
    without_pauses_ = in_vain_;
  }

  // The sync covers the records of all who have joined.
  void Begin() { covered_ = asking_.load(std::memory_order_relaxed); }

  void End() {
    expected_ = asking_.fetch_sub(covered_, std::memory_order_relaxed);
    covered_ = 0;
  }

 private:
  bool IsComplete() const { return asking_.load(std::memory_order_relaxed) >= expected_; }

  std::atomic<int> asking_{0};  // Their records are not known to be synced.
  int covered_ = 0;             // Of them, by the sync under way.

  // Of the one who syncs.
  int expected_ = 0;
  int in_vain_ = 0;  // Grows with each wait that was.
  int without_pauses_ = 0;
};

}  // namespace firn::wal
