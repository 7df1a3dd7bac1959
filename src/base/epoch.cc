// SPDX-License-Identifier: Apache-2.0
#include "base/epoch.h"

#include <pthread.h>

#include <utility>
#include <vector>

#include "base/fork.h"
#include "base/mutex.h"
#include "base/platform.h"

#if FIRN_LINUX_CALLS
#include <sys/syscall.h>
#include <unistd.h>
#endif

namespace firn {
namespace {

struct Retired {
  std::uint64_t epoch;
  std::size_t bytes;
  std::function<void()> destroy;
};

constexpr std::size_t kCollectAtBytes = std::size_t{1} << 20;
constexpr std::size_t kCollectAtCount = 256;

struct RetiredList {
  Mutex mutex;
  std::vector<Retired> retired FIRN_GUARDED_BY(mutex);
  std::atomic<std::size_t> bytes{0};
};

// Threads may exit after main returns.
constinit OncePerProcess<RetiredList> the_retired_list;

std::atomic<internal::EpochSlot*> all_slots{nullptr};

#if FIRN_LINUX_CALLS
// The commands of <linux/membarrier.h>, which musl does not ship.
constexpr int kPrivateExpedited = 1 << 3;
constexpr int kRegisterPrivateExpedited = 1 << 4;

bool RegisterMembarrier() { return syscall(SYS_membarrier, kRegisterPrivateExpedited, 0, 0) == 0; }
bool RunMembarrier() { return syscall(SYS_membarrier, kPrivateExpedited, 0, 0) == 0; }
#else
bool RegisterMembarrier() { return false; }
bool RunMembarrier() { return false; }
#endif

// Runs in a forked child: frees the slots of the parent's other threads, so they pin no epoch.
void KeepOwnSlotOnly() {
  for (auto* slot = all_slots.load(std::memory_order_acquire); slot != nullptr; slot = slot->next) {
    if (slot != internal::this_thread_slot) {
      slot->epoch.store(0, std::memory_order_relaxed);
      slot->depth = 0;
      slot->taken.store(false, std::memory_order_relaxed);
    }
  }
  RegisterMembarrier();  // Whether a child inherits the registration is undocumented.
}

[[maybe_unused]] const int registered_for_fork = pthread_atfork(nullptr, nullptr, KeepOwnSlotOnly);

// Returns the oldest epoch of any active reader, or UINT64_MAX if there is none.
std::uint64_t OldestReader() {
  std::uint64_t oldest = UINT64_MAX;
  for (auto* slot = all_slots.load(std::memory_order_acquire); slot != nullptr; slot = slot->next) {
    const std::uint64_t epoch = slot->epoch.load(std::memory_order_acquire);
    if (epoch != 0 && epoch < oldest) {
      oldest = epoch;
    }
  }
  return oldest;
}

// Releases the slot on thread exit.
struct SlotOwner {
  internal::EpochSlot* slot = nullptr;
  ~SlotOwner() {
    if (slot != nullptr) {
      internal::this_thread_slot = nullptr;
      slot->taken.store(false, std::memory_order_release);
    }
  }
};

internal::EpochSlot* FindFreeSlot() {
  for (auto* slot = all_slots.load(std::memory_order_acquire); slot != nullptr; slot = slot->next) {
    bool expected = false;
    if (slot->taken.compare_exchange_strong(expected, true, std::memory_order_acquire)) {
      return slot;
    }
  }
  return nullptr;
}

}  // namespace

namespace internal {

std::atomic<std::uint64_t> global_epoch{1};
const bool has_membarrier = RegisterMembarrier();
constinit thread_local EpochSlot* this_thread_slot = nullptr;

EpochSlot* ClaimEpochSlot() {
  thread_local SlotOwner owner;
  EpochSlot* slot = FindFreeSlot();
  if (slot == nullptr) {
    slot = new EpochSlot;  // Lives as long as the process, linked into all_slots.
    slot->taken.store(true, std::memory_order_relaxed);
    slot->next = all_slots.load(std::memory_order_relaxed);
    while (!all_slots.compare_exchange_weak(slot->next, slot, std::memory_order_release)) {
    }
  }
  owner.slot = slot;
  this_thread_slot = slot;
  return slot;
}

}  // namespace internal

void RetireInEpoch(std::size_t bytes, std::function<void()> destroy) {
  RetiredList& list = the_retired_list.Get();
  bool collect;
  {
    MutexLock lock(list.mutex);
    const std::uint64_t epoch = internal::global_epoch.load(std::memory_order_relaxed);
    list.retired.push_back({epoch, bytes, std::move(destroy)});
    const std::size_t held = list.bytes.fetch_add(bytes, std::memory_order_relaxed) + bytes;
    collect = held >= kCollectAtBytes || list.retired.size() >= kCollectAtCount;
  }
  if (collect) {
    CollectEpochs();
  }
}

void CollectEpochs() {
  RetiredList& list = the_retired_list.Get();
  std::vector<Retired> candidates;
  {
    MutexLock lock(list.mutex);
    candidates.swap(list.retired);
    // Readers that enter from here on announce an epoch above every candidate's.
    internal::global_epoch.fetch_add(1, std::memory_order_seq_cst);
  }
  // A reader whose epoch is not visible below starts reading after this barrier, so it cannot reach
  // objects unlinked before it. If the barrier fails, nothing is safe to free.
  const bool is_ordered = !internal::has_membarrier || RunMembarrier();
  const std::uint64_t oldest = is_ordered ? OldestReader() : 0;
  std::vector<Retired> kept;
  for (Retired& retired : candidates) {
    if (retired.epoch < oldest) {
      list.bytes.fetch_sub(retired.bytes, std::memory_order_relaxed);
      retired.destroy();
    } else {
      kept.push_back(std::move(retired));
    }
  }
  if (!kept.empty()) {
    MutexLock lock(list.mutex);
    for (Retired& retired : kept) {
      list.retired.push_back(std::move(retired));
    }
  }
}

std::size_t EpochRetiredBytes() {
  return the_retired_list.Get().bytes.load(std::memory_order_relaxed);
}

}  // namespace firn
