// SPDX-License-Identifier: Apache-2.0
//
// Hands stripe numbers to threads and takes them back when they end. A number is reused only after
// its last owner's additions happened before, which the mutex sees to: a plain store of the new
// owner never loses one of the old.
#include "base/counters.h"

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

// Threads may end after main has.
constinit OncePerProcess<Registry> the_registry;

struct StripeOwner {
  std::size_t stripe = kNoStripe;
  ~StripeOwner() {
    const bool is_held = this_thread_stripe == stripe && stripe < kOwnStripes;
    // Destructors that still run on this thread count in the shared stripe.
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

// A child hands out all numbers anew, so the one that its thread had may be another's.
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
