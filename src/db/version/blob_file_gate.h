// SPDX-License-Identifier: Apache-2.0
//
// Release 0.2.0 cannot open a store with blob files, so a member of a cluster writes none until all
// members can read them. Until then, large values stay in tables. Thread-safe.
#pragma once

#include <atomic>

namespace firn {

class BlobFileGate {
 public:
  explicit BlobFileGate(bool is_open) : is_open_(is_open) {}

  void Open() { is_open_.store(true, std::memory_order_relaxed); }
  bool is_open() const { return is_open_.load(std::memory_order_relaxed); }
  // Asks whether a large value may go to a blob file.
  bool Admit() {
    was_asked_.store(true, std::memory_order_relaxed);
    return is_open();
  }
  // Whether a flush or compaction has met a large value.
  bool was_asked() const { return was_asked_.load(std::memory_order_relaxed); }

 private:
  std::atomic<bool> is_open_;
  std::atomic<bool> was_asked_{false};
};

}  // namespace firn
