// SPDX-License-Identifier: Apache-2.0
//
// Keeps the data used by a read alive, with epochs and intrusive reference counts. A read starts
// under an epoch guard, which is contention-free but must not span slow operations. Before its
// first disk read, it trades the guard for references to the owner of its tables, the index
// partition in use and the current block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/epoch.h"
#include "base/ref_counted.h"
#include "firn/result.h"

namespace firn {

// Owns the memtables and tables of a read: the engine's View. Always held by shared_ptr.
class ReadOwner : public std::enable_shared_from_this<ReadOwner> {
 public:
  virtual ~ReadOwner() = default;
};

// The progress of a table lookup that requested data from the device and stopped, so that its
// caller can start other reads before it waits. Repeating the lookup with this state resumes it.
struct Suspension {
  // The reads of a lookup, in order.
  enum class Step : std::uint8_t { kNone, kFilter, kIndex, kBlock };

  Step awaited = Step::kNone;
  bool passed_filter = false;              // Partitioned tables only, as is the next.
  RefPointer<const RefCounted> partition;  // Do not release under an EpochGuard.
};

class ReadContext {
 public:
  using BlockReference = RefPointer<const RefCounted>;

  ReadContext() = default;

  // Sets the owner that LeaveEpoch must keep alive. Call before reading any table, unless the
  // caller itself keeps the table alive.
  void SetOwner(const ReadOwner* owner) { owner_ = owner; }
  const ReadOwner* owner() const { return owner_; }

  // Sets whether to cache the blocks that this read fetches. Defaults to true.
  void SetFillCache(bool fill) { fill_cache_ = fill; }
  bool fill_cache() const { return fill_cache_; }
  // Keeps data blocks out of the cache, but not the filters and indexes that lead to them.
  void CacheOnlyMetadata() { caches_only_metadata_ = true; }
  bool caches_only_metadata() const { return caches_only_metadata_; }

  // Keeps a lookup that the engine makes for itself out of the statistics of reads.
  void SetUncounted() { is_counted_ = false; }
  bool is_counted() const { return is_counted_; }

  // Says where the next read of the same file will be. A sequential read triggers readahead, and
  // its blocks leave the cache first.
  enum class Order : std::uint8_t { kRandom, kForward, kBackward };
  void SetOrder(Order order) { order_ = order; }
  Order order() const { return order_; }
  // For a sequential reader that knows better what it needs.
  void SkipReadahead() { skips_readahead_ = true; }
  bool reads_ahead() const { return order_ != Order::kRandom && !skips_readahead_; }

  // Makes the read fail instead of blocking on disk I/O.
  void StayInMemory() { stays_in_memory_ = true; }
  bool stays_in_memory() const { return stays_in_memory_; }
  bool has_given_up() const { return has_given_up_; }

  // Lets a table lookup suspend into `suspension`, unless it is null, or resume from it. A
  // suspended lookup fails with an arbitrary error code. Clear the state before a lookup in another
  // table.
  void SetSuspension(Suspension* suspension) {
    suspension_ = suspension;
    is_suspended_ = false;
    if (resumed_step() != Suspension::Step::kNone) {
      LeaveEpoch();
    }
  }
  Suspension* suspension() const { return suspension_; }
  bool is_suspended() const { return is_suspended_; }
  Suspension::Step resumed_step() const {
    return suspension_ != nullptr ? suspension_->awaited : Suspension::Step::kNone;
  }
  // A lookup suspends at most once at each step. Then it waits.
  bool MaySuspendAt(Suspension::Step step) const {
    return suspension_ != nullptr && suspension_->awaited < step;
  }
  Error SuspendAt(Suspension::Step step) {
    suspension_->awaited = step;
    is_suspended_ = true;
    return Error{ErrorCode::kBusy, {}};
  }

  bool in_epoch() const { return in_epoch_; }

  // Replaces the epoch guard with references. Call before I/O. Idempotent.
  void LeaveEpoch() {
    if (in_epoch_) {
      owner_reference_ = owner_ != nullptr ? owner_->shared_from_this() : nullptr;
      block_ = block();
      index_ = BlockReference::Share(index_in_use_);
      looked_at_ = nullptr;
      guard_.Leave();
      in_epoch_ = false;
    }
  }

  // Leaves the epoch; call before every disk read. After StayInMemory, fails with an arbitrary
  // error code instead.
  Result<void> PrepareForDisk() {
    if (stays_in_memory_) {
      has_given_up_ = true;
      return Error{ErrorCode::kBusy, {}};
    }
    LeaveEpoch();
    return {};
  }

  // Keeps the epoch-protected `index` alive past LeaveEpoch, even if the cache evicts it. Requires
  // in_epoch().
  void Protect(const RefCounted& index) { index_in_use_ = &index; }

  // Records that the result is in the epoch-protected `block`. Requires in_epoch().
  void LookAt(const RefCounted& block) { looked_at_ = &block; }
  // Pins `block`, which holds the result, until the context is destroyed or pins another block.
  void KeepBlock(BlockReference block) {
    looked_at_ = nullptr;
    block_ = std::move(block);
  }

  // Stores a result that is not backed by a block.
  std::string_view KeepValue(std::string value) {
    value_ = std::make_unique<std::string>(std::move(value));
    return *value_;
  }
  // Returns the value stored by KeepValue, or null.
  std::unique_ptr<std::string> TakeValue() { return std::move(value_); }
  // Returns the result as a string, without a copy if it is the value stored by KeepValue.
  std::string ToString(std::string_view result) {
    const bool is_kept =
        value_ != nullptr && result.data() == value_->data() && result.size() == value_->size();
    return is_kept ? std::move(*value_) : std::string(result);
  }

  // Returns a reference to the result's block, if any, so that the result can outlive the context.
  BlockReference block() const {
    return looked_at_ != nullptr ? BlockReference::Share(looked_at_) : block_;
  }

 private:
  EpochGuard guard_;
  bool in_epoch_ = true;
  bool fill_cache_ = true;
  bool caches_only_metadata_ = false;
  bool is_counted_ = true;
  Order order_ = Order::kRandom;
  bool skips_readahead_ = false;
  bool stays_in_memory_ = false;
  bool has_given_up_ = false;
  bool is_suspended_ = false;
  Suspension* suspension_ = nullptr;
  const ReadOwner* owner_ = nullptr;
  const RefCounted* looked_at_ = nullptr;
  const RefCounted* index_in_use_ = nullptr;
  std::shared_ptr<const ReadOwner> owner_reference_;
  BlockReference block_;
  BlockReference index_;
  std::unique_ptr<std::string> value_;
};

}  // namespace firn
