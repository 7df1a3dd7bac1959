// SPDX-License-Identifier: Apache-2.0
//
// Fork safety. Only the thread that called fork exists in the child, so mutexes held by other
// threads stay locked and their updates stay incomplete. The child therefore neither uses nor
// destroys its parent's objects, and creates its own. The abandoned memory is shared copy-on-write
// and is freed when the child exits or calls exec.
//
//   ProcessMark        detects whether an object was inherited
//   ForkSafe<T>        a member that a child does not destroy
//   OncePerProcess<T>  a singleton that each child recreates
//
// These rely on pthread_atfork(3) handlers, so they detect only children of fork(3). All are
// thread-safe, except that ForkSafe is only as thread-safe as T.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace firn {

namespace internal {
extern std::atomic<std::uint32_t> fork_generation;
}  // namespace internal

// Returns the number of forks between the original process and this one.
inline std::uint32_t ForkGeneration() {
  return internal::fork_generation.load(std::memory_order_relaxed);
}

class ProcessMark {
 public:
  ProcessMark() {}  // Not defaulted: before clang 16, const members need a user-provided one.
  // Returns true if an ancestor process created the mark.
  bool is_inherited() const { return generation_ != ForkGeneration(); }

 private:
  std::uint32_t generation_ = ForkGeneration();
};

template <typename T>
class ForkSafe {
 public:
  template <typename... Arguments>
  explicit ForkSafe(Arguments&&... arguments) : value_(std::forward<Arguments>(arguments)...) {}
  ~ForkSafe() {
    if (!mark_.is_inherited()) {
      value_.~T();
    }
  }
  ForkSafe(const ForkSafe&) = delete;
  ForkSafe& operator=(const ForkSafe&) = delete;

  bool is_inherited() const { return mark_.is_inherited(); }
  T& operator*() { return value_; }
  const T& operator*() const { return value_; }
  T* operator->() { return &value_; }
  const T* operator->() const { return &value_; }

 private:
  const ProcessMark mark_;
  union {
    // clang-tidy treats union members as public.
    T value_;  // NOLINT(readability-identifier-naming): it is private.
  };
};

// A singleton that is created on first use and never destroyed, so it is usable during static
// initialization and after main returns.
template <typename T>
class OncePerProcess {
 public:
  constexpr OncePerProcess() = default;

  T& Get() {
    Made* const made = made_.load(std::memory_order_acquire);
    return made != nullptr && !made->mark.is_inherited() ? made->value : Make();
  }

 private:
  struct Made {
    const ProcessMark mark;
    T value;
  };

  [[gnu::noinline]] T& Make() {
    auto fresh = std::make_unique<Made>();
    Made* made = made_.load(std::memory_order_acquire);
    while (made == nullptr || made->mark.is_inherited()) {
      if (made_.compare_exchange_weak(made, fresh.get(), std::memory_order_acq_rel,
                                      std::memory_order_acquire)) {
        return fresh.release()->value;
      }
    }
    return made->value;
  }

  std::atomic<Made*> made_{nullptr};
};

}  // namespace firn
