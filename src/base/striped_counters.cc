// SPDX-License-Identifier: Apache-2.0
//
// Assigns stripe numbers to threads and reclaims them on thread exit. The mutex orders the previous
// owner's additions before any reuse, so the new owner's plain stores cannot lose counts.
#include "base/striped_counters.h"

#include <pthread.h>

#include <vector>

#include "base/fork.h"
#include "base/mutex.h"

namespace firn::internal {
namespace {

struct Registry {
  Mutex mutex;
  std::vector<std::size_t> free FIRN_GUARDED_BY(mutex);
  std::size_t next FIRN_GUARDED_BY(mutex) = 0;
};

// Threads may exit after main returns.
constinit OncePerProcess<Registry> the_registry;

struct StripeOwner {
  std::size_t stripe = kNoStripe;
  ~StripeOwner() {
    const bool is_held = this_thread_stripe == stripe && stripe < kOwnStripes;
    // Later destructors on this thread use the shared stripe.
    this_thread_stripe = kSharedStripe;
    if (is_held) {
      Registry& registry = the_registry.Get();
      MutexLock lock(registry.mutex);
      registry.free.push_back(stripe);
    }
  }
};

}  // namespace

constinit thread_local std::size_t this_thread_stripe = kNoStripe;

namespace {

// A forked child starts with a new registry, which may reassign this thread's old number.
[[maybe_unused]] const int stripes_registered =
    pthread_atfork(nullptr, nullptr, [] { this_thread_stripe = kNoStripe; });

}  // namespace

std::size_t ClaimStripe() {
  thread_local StripeOwner owner;
  Registry& registry = the_registry.Get();
  {
    MutexLock lock(registry.mutex);
    if (!registry.free.empty()) {
      owner.stripe = registry.free.back();
      registry.free.pop_back();
    } else {
      owner.stripe = registry.next < kOwnStripes ? registry.next++ : kSharedStripe;
    }
  }
  this_thread_stripe = owner.stripe;
  return owner.stripe;
}

}  // namespace firn::internal
