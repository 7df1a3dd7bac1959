// SPDX-License-Identifier: Apache-2.0
//
// Epoch-based reclamation (Fraser 2004). Readers announce that they are accessing shared objects. A
// writer unlinks an object and retires it; it is destroyed once all readers that may have seen it
// have left. Entering costs two plain stores to a thread-local cache line. Reclaimers provide the
// ordering with membarrier(2); if that is unavailable, readers use a fence.
//
// There is one domain per process. An EpochGuard must be brief: no I/O, waiting or locking under
// it. Guards nest. Slots of exited threads are reused. A forked child does not wait for its
// parent's readers, and destroys nothing that the parent retired.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>

namespace firn {

namespace internal {

struct alignas(64) EpochSlot {
  std::atomic<std::uint64_t> epoch{0};  // 0: not reading.
  std::uint32_t depth = 0;              // Touched by the owning thread only.
  std::atomic<bool> taken{false};
  EpochSlot* next = nullptr;
};

extern std::atomic<std::uint64_t> global_epoch;
extern const bool has_membarrier;
EpochSlot* ClaimEpochSlot();
extern constinit thread_local EpochSlot* this_thread_slot;

}  // namespace internal

class EpochGuard {
 public:
  EpochGuard() : slot_(internal::this_thread_slot) {
    if (slot_ == nullptr) [[unlikely]] {
      slot_ = internal::ClaimEpochSlot();
    }
    if (slot_->depth++ == 0) {
      Enter();
    }
  }
  ~EpochGuard() { Leave(); }
  EpochGuard(const EpochGuard&) = delete;
  EpochGuard& operator=(const EpochGuard&) = delete;

  // Releases the guard early, for example before I/O. Idempotent.
  void Leave() {
    if (slot_ != nullptr && --slot_->depth == 0) {
      slot_->epoch.store(0, std::memory_order_release);
    }
    slot_ = nullptr;
  }

 private:
  // The acquire ensures that a reader sees every unlink that preceded its epoch.
  void Enter() {
    slot_->epoch.store(internal::global_epoch.load(std::memory_order_acquire),
                       std::memory_order_release);
    if (internal::has_membarrier) [[likely]] {
      std::atomic_signal_fence(std::memory_order_seq_cst);
    } else {
      slot_->epoch.exchange(slot_->epoch.load(std::memory_order_relaxed),
                            std::memory_order_seq_cst);
    }
  }

  internal::EpochSlot* slot_;
};

// Runs `destroy` once no reader can see the object, which must already be unlinked. `bytes` is its
// size; past a threshold, this call collects inline. Thread-safe. Do not call under an EpochGuard.
void RetireInEpoch(std::size_t bytes, std::function<void()> destroy);

// Destroys the retired objects that no reader can see. Thread-safe; not under an EpochGuard.
void CollectEpochs();

// Bytes retired and not yet destroyed.
std::size_t EpochRetiredBytes();

}  // namespace firn
