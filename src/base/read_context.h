// SPDX-License-Identifier: Apache-2.0
//
// Keeps what one read looks at alive. A read starts under an epoch guard, which costs nothing
// shared and must not outlast anything slow. Before the first disk read it trades the guard for
// references: to the owner of all the tables it may look at, to the part of an index that it goes
// by, and to the block it reads.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/epoch.h"
#include "base/fork.h"
#include "firn/result.h"

namespace firn {

// --- Counted.
//
// Objects that count their references themselves, for blocks of the cache: a pointer to one is a
// single word that an atomic slot can hold, and a reader inside an epoch may turn the bare pointer
// it found there into a reference. Counting is thread-safe; one RefPointer is not.

// Born with one reference, which RefPointer::Adopt takes over. A forked child does not end what
// its parent made: the memory was taken from the parent's stock.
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

  // Ends the object and frees its memory.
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
  // Adds a reference. Something else must hold one meanwhile, or an epoch protect the object.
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

// --- Read context.

// What owns the memtables and tables of a read: the engine's View. Always held by shared_ptr.
class ReadOwner : public std::enable_shared_from_this<ReadOwner> {
 public:
  virtual ~ReadOwner() = default;
};

class ReadContext {
 public:
  using BlockReference = RefPointer<const RefCounted>;

  ReadContext() = default;

  // Says what LeaveEpoch has to keep. Before any table is read.
  void SetOwner(const ReadOwner* owner) { owner_ = owner; }

  // Whether blocks that this read fetches are worth caching. They are unless told otherwise.
  void SetFillCache(bool fill) { fill_cache_ = fill; }
  bool fill_cache() const { return fill_cache_; }

  // The read is to give up rather than wait for a disk.
  void StayInMemory() { stays_in_memory_ = true; }
  bool stays_in_memory() const { return stays_in_memory_; }
  bool has_given_up() const { return has_given_up_; }

  bool in_epoch() const { return in_epoch_; }

  // From here on only references protect the read. Call before I/O; harmless when repeated.
  void LeaveEpoch() {
    if (in_epoch_) {
      owner_reference_ = owner_->shared_from_this();
      block_ = block();
      index_ = BlockReference::Share(index_in_use_);
      looked_at_ = nullptr;
      guard_.Leave();
      in_epoch_ = false;
    }
  }

  // To be called before every read of the disk: leaves the epoch, since a read takes long. Fails
  // when this scope may only look at memory; the error's code means nothing.
  Result<void> PrepareForDisk() {
    if (stays_in_memory_) {
      has_given_up_ = true;
      return Error{ErrorCode::kBusy, {}};
    }
    LeaveEpoch();
    return {};
  }

  // The read goes by `index`, which may leave the cache meanwhile and which the epoch protects so
  // far. Requires in_epoch().
  void Protect(const RefCounted& index) { index_in_use_ = &index; }

  // The answer lies in `block`, which the epoch protects so far. Requires in_epoch().
  void LookAt(const RefCounted& block) { looked_at_ = &block; }
  // The answer lies in `block`, which is kept until the scope ends or another is.
  void KeepBlock(BlockReference block) {
    looked_at_ = nullptr;
    block_ = std::move(block);
  }

  // The answer is a value that no block holds.
  std::string_view KeepValue(std::string value) {
    value_ = std::make_unique<const std::string>(std::move(value));
    return *value_;
  }
  // Null: it is not.
  std::unique_ptr<const std::string> TakeValue() { return std::move(value_); }

  // For an answer that outlives the scope: a reference to the block it lies in, if it does.
  BlockReference block() const {
    return looked_at_ != nullptr ? BlockReference::Share(looked_at_) : block_;
  }
  // The owner of the memtables and tables of the read, once the epoch was left.
  const std::shared_ptr<const ReadOwner>& owner_reference() const { return owner_reference_; }

 private:
  EpochGuard guard_;
  bool in_epoch_ = true;
  bool fill_cache_ = true;
  bool stays_in_memory_ = false;
  bool has_given_up_ = false;
  const ReadOwner* owner_ = nullptr;
  const RefCounted* looked_at_ = nullptr;
  const RefCounted* index_in_use_ = nullptr;
  std::shared_ptr<const ReadOwner> owner_reference_;
  BlockReference block_;
  BlockReference index_;
  std::unique_ptr<const std::string> value_;
};

}  // namespace firn
