// SPDX-License-Identifier: Apache-2.0
//
// Table iteration: Cursor for reads and Scan for compactions. A cursor yields one reader's view, at
// the same cost in both directions, and pins its current block. Most blocks are "simple": each key
// has one version, and all are visible. There, a step is one addition and keys are built lazily.
//
// A merging iterator can use the Steps… functions to learn how many NextInBlock or PrevInBlock
// calls need no key comparison. Sequential file reads trigger readahead.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/key_buffer.h"
#include "base/key_head.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/table.h"

namespace firn {

// --- Table cursor.

// A VisibleCursor. Moving may read from disk. Not thread-safe. Do not use under an EpochGuard.
class Table::Cursor {
 public:
  // Whether uncached values of kLargeValueBytes or more are loaded eagerly or only by LoadValue.
  // kLeftOut suits one cursor among many, whose values are mostly read later or never.
  enum class LargeValues { kLoaded, kLeftOut };

  Cursor(std::shared_ptr<const Table> table, SequenceNumber as_of, bool fill_cache = true)
      : Cursor(*table, as_of, fill_cache) {
    owner_ = std::move(table);
  }
  // `table` must outlive the cursor.
  Cursor(const Table& table, SequenceNumber as_of, bool fill_cache,
         LargeValues large_values = LargeValues::kLoaded)
      : table_(&table),
        as_of_(as_of),
        fill_cache_(fill_cache),
        leaves_values_out_(large_values == LargeValues::kLeftOut) {}

  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  // The first steps of Seek(key), which must follow. They prefetch what the next step reads: part
  // of the index, the block's slot and the block. To seek in several tables, run each step on all
  // of them so that their cache misses overlap.
  void PrefetchIndex(std::string_view key) { near_ = table_->PrefetchIndex(key); }
  void FindBlock(std::string_view key) { next_block_ = table_->index_.Find(key, as_of_, near_); }
  void PrefetchBlock() const;
  // Each requires valid().
  void Next() {
    if (simple_ && position_ + 1 < block_->count()) [[likely]] {
      ++position_;
    } else {
      NextSlowly();
    }
  }
  void Prev() {
    if (simple_ && position_ > 0) [[likely]] {
      --position_;
    } else {
      PrevSlowly();
    }
  }

  bool valid() const { return block_ != nullptr; }
  std::string_view key() const {
    if (key_position_ != position_) {
      MakeKey();
    }
    return {key_.data(), key_bytes_};
  }
  KeyState state() const { return block_->state(position_); }
  bool is_tombstone() const { return block_->kind(position_) == Kind::kDelete; }
  // True if the value's bytes are undefined until LoadValue is called. Requires valid().
  bool value_is_left_out() const { return value_is_left_out_; }
  // On error, invalidates the cursor and sets status().
  void LoadValue();
  // Like state().value, but also prefetches, since the caller is likely to read the next values.
  std::string_view value() const {
    if (values_until_prefetch_ > 0 && --values_until_prefetch_ == 0) [[unlikely]] {
      Expect(Move::kForward, block_->count() - position_);
    }
    beyond_.Ask();
    return block_->value(position_);
  }

  // Ok, or the error that invalidated the cursor: kCorruption, kIo.
  const Result<void>& status() const { return status_; }

  // The number of steps left in the block, or 0 if it is not simple. Each requires valid().
  std::uint32_t StepsForward() const { return simple_ ? block_->count() - 1 - position_ : 0; }
  std::uint32_t StepsBackward() const { return simple_ ? position_ : 0; }
  // The number of forward steps that land on keys below `key`.
  std::uint32_t StepsBefore(std::string_view key) const {
    return simple_ ? std::max(block_->LowerBound(key, kSequenceMax), position_ + 1) - position_ - 1
                   : 0;
  }
  // The number of backward steps that land on keys > `key` and >= `key`, respectively.
  std::uint32_t StepsAfter(std::string_view key) const {
    return simple_ ? position_ - std::min(block_->UpperBound(key), position_) : 0;
  }
  std::uint32_t StepsDownTo(std::string_view key) const {
    return simple_ ? position_ - std::min(block_->LowerBound(key, kSequenceMax), position_) : 0;
  }
  // Take one of the steps counted above.
  void NextInBlock() { ++position_; }
  void PrevInBlock() { --position_; }

  // Pins the current block, so that the value stays valid after the cursor moves.
  BlockReference block() const { return holder_; }

 private:
  static constexpr std::uint32_t kNowhere = UINT32_MAX;  // Beyond any position or block.

  enum class Move { kSeek, kForward, kBackward };

  void NextSlowly();
  void PrevSlowly();
  void MakeKey() const;
  void Leave();
  bool EnterBlock(std::uint32_t number, Move move);
  bool EnterNextBlock();
  bool EnterPreviousBlock();
  void SettleForward();
  void SettleBackward();
  void EnterBlockOfVersion();
  void StepBefore(std::string_view key);
  void Expect(Move move, std::size_t values) const;
  const void* CachedAt(std::uint32_t number) const;
  Result<BlockReference> Fetch(std::uint32_t number, Move move);
  Result<BlockReference> Load(std::uint32_t number, Move move);
  Result<void> ReadAhead(std::uint32_t number, Move move);

  std::shared_ptr<const Table> owner_;  // Null if the caller keeps the table alive.
  const Table* table_;
  SequenceNumber as_of_;
  bool fill_cache_;
  bool leaves_values_out_ = false;
  bool value_is_left_out_ = false;
  bool simple_ = false;
  Block::Range near_;                              // The index range from PrefetchIndex.
  std::uint32_t next_block_ = kNowhere;            // Target of the next Seek.
  std::uint32_t number_ = 0;                       // Current block number.
  std::uint32_t position_ = 0;                     // Entry index within the block.
  const Block* block_ = nullptr;                   // Null if the cursor is invalid.
  BlockReference holder_;                          // Keeps block_ alive.
  mutable std::uint32_t key_position_ = kNowhere;  // The position that key_ was built for.
  mutable std::size_t key_bytes_ = 0;
  mutable KeyBuffer key_;             // Starts with the prefix of the block.
  mutable PiecewisePrefetch beyond_;  // Prefetches the next block.
  mutable std::size_t values_until_prefetch_ = 0;
  std::string passed_key_;
  Result<void> status_;
  BlockWindow window_;
  std::uint32_t misses_in_a_row_ = 0;
  std::uint64_t readahead_bytes_ = 0;
};

// --- Table scan.
//
// Reads every version of a table in entry order, for compactions. Uses cached blocks without
// marking them used. Reads the rest from the file in large pieces, without filling the cache. Not
// thread-safe. Do not use under an EpochGuard.

class Table::Scan {
 public:
  // Whether to use cached blocks. Table::Verify must read the file.
  enum class Cached { kUse, kIgnore };
  // Whether large values are loaded eagerly.
  enum class LargeValues { kLoaded, kLeftOut };

  static constexpr std::uint64_t kReadBytes = std::uint64_t{512} << 10;

  // Starts at the first entry. Reads and buffers about `read_bytes` at a time, at least one block.
  explicit Scan(std::shared_ptr<const Table> table, Cached cached = Cached::kUse,
                std::uint64_t read_bytes = kReadBytes,
                LargeValues large_values = LargeValues::kLoaded);
  Scan(const Scan&) = delete;
  Scan& operator=(const Scan&) = delete;

  // Moves to the newest version of the first key >= `key`.
  void Seek(std::string_view key);
  // Requires valid().
  void Next() {
    if (++position_ < block_.count()) [[likely]] {
      Take();
    } else {
      EnterBlock(number_ + 1);
    }
  }

  bool valid() const { return valid_; }
  // Valid until the next move.
  const Entry& entry() const { return entry_; }
  // True if the value's bytes are undefined. OpenValue then returns a reader for them, which stays
  // valid after the scan moves.
  bool value_is_left_out() const { return value_is_left_out_; }
  std::unique_ptr<ValueSource> OpenValue() const;
  // Ok at the end of the table, or the error that invalidated the scan: kCorruption, kIo.
  const Result<void>& status() const { return status_; }

  // The current block.
  const Block& block() const { return block_; }
  std::uint32_t block_number() const { return number_; }
  // Counts file reads only.
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  Scan(const Table& table, Cached cached);
  friend class Table;

  void Take() {
    const std::string_view prefix = block_.prefix();
    const std::size_t bytes = block_.KeyBytes(position_);
    if (key_.size() < bytes + kHeadBytes) [[unlikely]] {
      key_.resize(bytes + kHeadBytes);
    }
    block_.StoreSuffix(position_, key_.data() + prefix.size());
    entry_ = {.key = {key_.data(), bytes},
              .sequence = block_.sequence(position_),
              .kind = block_.kind(position_),
              .value = block_.value(position_)};
  }
  void EnterBlock(std::uint32_t number);
  Result<void> Load(std::uint32_t number);
  Result<void> LoadWithoutValue(const table_format::BlockExtent& extent);
  Result<std::string_view> Stored(std::uint32_t number);

  std::shared_ptr<const Table> owner_;  // Null when the table scans itself.
  const Table* table_;
  Cached cached_;
  std::uint64_t read_bytes_;
  LargeValues large_values_ = LargeValues::kLoaded;
  bool valid_ = false;
  bool value_is_left_out_ = false;
  std::uint32_t number_ = 0;
  std::uint32_t position_ = 0;
  Block block_;            // Points into holder_, window_ or scratch_.
  BlockReference holder_;  // Pins a cached block, or one loaded without its value.
  BlockWindow window_;
  std::string scratch_;
  std::string key_;
  Entry entry_;
  Result<void> status_;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace firn
