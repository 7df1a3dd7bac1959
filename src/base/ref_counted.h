// SPDX-License-Identifier: Apache-2.0
//
// Intrusive reference counting for cache blocks. A pointer is a single word, so it fits in an
// atomic slot, and a reader inside an epoch can upgrade the raw pointer to a reference. The count
// is thread-safe; an individual RefPointer is not.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/fork.h"

namespace firn {

// Starts with one reference, which RefPointer::Adopt takes over. A forked child does not destroy
// inherited objects, because their memory belongs to the parent's allocator.
class RefCounted {
 public:
  RefCounted(const RefCounted&) = delete;
  RefCounted& operator=(const RefCounted&) = delete;

 protected:
  RefCounted() = default;
  virtual ~RefCounted() = default;

 private:
  template <typename T>
  friend class RefPointer;

  // Destroys the object and frees its memory.
  virtual void Destroy() const noexcept = 0;
  void End() const noexcept {
    if (!mark_.is_inherited()) {
      Destroy();
    }
  }

  mutable std::atomic<std::uint32_t> references_{1};
  const ProcessMark mark_;
};

template <typename T>
class RefPointer {
 public:
  RefPointer() = default;
  static RefPointer Adopt(T* object) { return RefPointer(object); }
  // Adds a reference. Another reference or an epoch must keep the object alive during the call.
  static RefPointer Share(T* object) {
    if (object != nullptr) {
      static_cast<const RefCounted*>(object)->references_.fetch_add(1, std::memory_order_relaxed);
    }
    return RefPointer(object);
  }

  RefPointer(const RefPointer& other) : RefPointer(Share(other.object_)) {}
  RefPointer(RefPointer&& other) noexcept : object_(std::exchange(other.object_, nullptr)) {}
  template <typename U>
  RefPointer(RefPointer<U>&& other) noexcept : object_(other.Release()) {}
  RefPointer& operator=(RefPointer other) noexcept {
    std::swap(object_, other.object_);
    return *this;
  }
  ~RefPointer() {
    if (object_ != nullptr && static_cast<const RefCounted*>(object_)->references_.fetch_sub(
                                  1, std::memory_order_acq_rel) == 1) {
      static_cast<const RefCounted*>(object_)->End();
    }
  }

  T* get() const { return object_; }
  T& operator*() const { return *object_; }
  T* operator->() const { return object_; }
  explicit operator bool() const { return object_ != nullptr; }
  // Gives the reference to the caller, who must Adopt it again.
  [[nodiscard]] T* Release() { return std::exchange(object_, nullptr); }

 private:
  explicit RefPointer(T* object) : object_(object) {}

  T* object_ = nullptr;
};

}  // namespace firn
