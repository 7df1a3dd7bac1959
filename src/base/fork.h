// SPDX-License-Identifier: Apache-2.0
//
// What a process inherits from the one that forked it. Only the thread that called fork goes on in
// the child: a mutex that another thread held stays locked there for ever, and what that thread was
// changing stays half changed. So the child neither uses nor destroys what its parent made, and
// makes anew what it needs. Memory that is left so is shared with the parent until either writes to
// it, and goes when the child ends or executes a program.
//
//   ProcessMark      whether an object is of this process
//   ForkSafe<T>  a member that a child does not destroy
//   OncePerProcess<T>  what static objects hold, new in each child
//
// All of them know of children made by fork(3), which calls the handlers of pthread_atfork(3).
// Thread-safe, but for ForkSafe, which is as its T.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace firn {

namespace internal {
extern std::atomic<std::uint32_t> fork_generation;
}  // namespace internal

// How many forks lie between this process and the one that started the program.
inline std::uint32_t ForkGeneration() {
  return internal::fork_generation.load(std::memory_order_relaxed);
}

class ProcessMark {
 public:
  ProcessMark() {}  // Not defaulted: before clang 16 a constant member needs one that is written.
  // Whether the mark was made by a process that this one was forked from.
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
    // The check takes members of a union for public ones.
    T value_;  // NOLINT(readability-identifier-naming): it is private.
  };
};

// For static objects, also before their constructors run and after main has ended: made when first
// asked for, never destroyed.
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
