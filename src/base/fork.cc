// SPDX-License-Identifier: Apache-2.0
#include "base/fork.h"

#include <pthread.h>

namespace firn {
namespace internal {

constinit std::atomic<std::uint32_t> fork_generation{0};

}  // namespace internal

namespace {

// The child is single-threaded. The handler only does a store, since little else is safe there.
[[maybe_unused]] const int registered = pthread_atfork(nullptr, nullptr, [] {
  internal::fork_generation.store(ForkGeneration() + 1, std::memory_order_relaxed);
});

}  // namespace
}  // namespace firn
