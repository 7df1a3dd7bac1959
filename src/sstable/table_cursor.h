// SPDX-License-Identifier: Apache-2.0
//
// Iterates over a table for reads. A cursor yields one reader's view, at the same cost in both
// directions, and pins its current block. Most blocks are "simple": each key has one version, and
// all are visible. There, a step is one addition and keys are built lazily.
//
// A page that is not expanded decodes each value when it is first asked for, and a packed one each
// key too.
//
// A merging iterator can use the Steps… functions to learn how many NextInBlock or PrevInBlock
// calls need no key comparison. Sequential file reads trigger readahead.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/key_buffer.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/packed_page.h"
#include "sstable/table.h"

namespace firn {

// One of a cursor's four seeks, and its key if it has one.
struct SeekTarget {
  enum Kind : std::uint8_t { kFirst, kLast, kAtOrAfter, kAtOrBefore };

  Kind kind;
  std::string_view key{};

  bool has_key() const { return kind == kAtOrAfter || kind == kAtOrBefore; }
};

// A VisibleCursor. Moving may read from disk. Not thread-safe. Do not use under an EpochGuard.
class Table::Cursor {
 public:
  // Whether uncached values of kLargeValueBytes or more are loaded eagerly or only by LoadValue.
  // kDeferred suits one cursor among many, whose values are mostly read later or never.
  enum class LargeValues { kLoaded, kDeferred };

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
        leaves_values_out_(large_values == LargeValues::kDeferred) {}

  // From now on no dense page is expanded, and values may be omitted as for Lookup::skips_value.
  void SkipValues() { skips_values_ = true; }

  void SeekToFirst();
  void SeekToLast();
  void Seek(std::string_view key);
  void SeekForPrev(std::string_view key);
  // The first steps of the seek to `target`, which must follow. They prefetch what the next step
  // reads: part of the index, the block's slot and the block, which may be on disk. To seek in
  // several tables, run each step on all of them so that their cache misses and disk reads overlap.
  void PrefetchIndex(const SeekTarget& target) {
    if (target.has_key()) {
      near_ = table_->PrefetchIndex(target.key);
    }
  }
  void FindBlock(const SeekTarget& target) {
    const TableIndex& index = table_->index_;
    if (target.kind == SeekTarget::kAtOrAfter) [[likely]] {
      next_block_ = index.Find(target.key, as_of_, near_);
    } else if (target.kind == SeekTarget::kAtOrBefore) {
      next_block_ =
          std::min(index.Find(target.key, SequenceNumber{}, near_), index.block_count() - 1);
    } else {
      next_block_ = target.kind == SeekTarget::kFirst ? 0 : index.block_count() - 1;
    }
  }
  void PrefetchBlock();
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
  SequenceNumber sequence() const { return block_->sequence(position_); }
  Kind kind() const { return block_->kind(position_); }
  KeyState state() const { return {sequence(), kind(), ValueAt(position_)}; }
  // True if the value's bytes are undefined until LoadValue is called. Requires valid().
  bool value_is_deferred() const { return value_is_deferred_; }
  // On error, invalidates the cursor and sets status().
  void LoadValue();
  // Like state().value, but also prefetches, since the caller is likely to read the next values.
  std::string_view value() const {
    if (values_until_prefetch_ > 0 && --values_until_prefetch_ == 0) [[unlikely]] {
      Expect(Move::kForward, block_->count() - position_);
    }
    beyond_.Ask();
    return ValueAt(position_);
  }

  // Ok, or the error that invalidated the cursor: kCorruption, kIo. A key or value that fails to
  // decode in spite of its checksum is cut short, and the cursor ends with its page.
  const Result<void>& status() const { return status_; }

  // The number of steps left in the block, or 0 if it is not simple. Each requires valid().
  std::uint32_t StepsForward() const { return simple_ ? block_->count() - 1 - position_ : 0; }
  std::uint32_t StepsBackward() const { return simple_ ? position_ : 0; }
  // The number of forward steps that land on keys below `key`.
  std::uint32_t StepsBefore(std::string_view key) const {
    return simple_ ? std::max(LowerBound(key, kSequenceMax), position_ + 1) - position_ - 1 : 0;
  }
  // The number of backward steps that land on keys > `key` and >= `key`, respectively.
  std::uint32_t StepsAfter(std::string_view key) const {
    return simple_ ? position_ - std::min(UpperBound(key), position_) : 0;
  }
  std::uint32_t StepsDownTo(std::string_view key) const {
    return simple_ ? position_ - std::min(LowerBound(key, kSequenceMax), position_) : 0;
  }
  // Take one of the steps counted above.
  void NextInBlock() { ++position_; }
  void PrevInBlock() { --position_; }

  // Returns the entry `steps` after or before the current one, which may be invisible, or nullopt
  // beyond the block. Builds its key in `key_buffer`. Only a blob reference has its value, which
  // is valid until the cursor moves. Requires valid().
  std::optional<Entry> Peek(std::uint32_t steps, bool forward, std::string& key_buffer) const;

 private:
  static constexpr std::uint32_t kNowhere = UINT32_MAX;  // Beyond any position or block.

  enum class Move { kSeek, kForward, kBackward };

  // Passes on a result of packed_, and notes its error.
  template <typename T>
  T Checked(T result) const {
    if (!packed_->ok()) [[unlikely]] {
      NoteMalformedPage();
    }
    return result;
  }
  void NoteMalformedPage() const;
  std::uint32_t LowerBound(std::string_view key, SequenceNumber as_of) const {
    return is_packed_ ? Checked(packed_->LowerBound(key, as_of)) : block_->LowerBound(key, as_of);
  }
  std::uint32_t UpperBound(std::string_view key) const {
    return is_packed_ ? Checked(packed_->UpperBound(key)) : block_->UpperBound(key);
  }
  std::optional<Entry> PeekInPackedPage(std::uint32_t position, std::string& key_buffer) const;
  void Hold(BlockReference block);
  std::string_view ValueAt(std::uint32_t position) const {
    return is_page_ ? DecodeValue(position) : block_->value(position);
  }
  std::string_view DecodeValue(std::uint32_t position) const;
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
  std::uint32_t TakeBlockOf(const SeekTarget& target);
  void RequestBlock();
  void Expect(Move move, std::size_t values) const;
  const void* CachedAt(std::uint32_t number) const;
  Result<BlockReference> Fetch(std::uint32_t number, Move move);
  Result<BlockReference> Load(std::uint32_t number, Move move);
  Result<void> ReadAhead(std::uint32_t number, Move move);

  std::shared_ptr<const Table> owner_;  // Null if the caller keeps the table alive.
  const Table* table_;
  SequenceNumber as_of_;
  bool fill_cache_;
  bool skips_values_ = false;
  bool leaves_values_out_ = false;
  bool value_is_deferred_ = false;
  bool simple_ = false;
  bool is_page_ = false;
  bool is_packed_ = false;
  Block::Range near_;                    // The index range from PrefetchIndex.
  std::uint32_t next_block_ = kNowhere;  // Target of the next Seek.
  std::uint32_t number_ = 0;             // Current block number.
  std::uint32_t position_ = 0;           // Entry index within the block.
  const Block* block_ = nullptr;         // Null if the cursor is invalid.
  BlockReference holder_;                // Keeps block_ alive.
  BlockReference read_early_;            // The block of the next seek, from the page cache.
  mutable std::uint32_t key_position_ = kNowhere;  // The position that key_ was built for.
  mutable std::size_t key_bytes_ = 0;
  mutable KeyBuffer key_;             // Starts with the prefix of the block.
  mutable PiecewisePrefetch beyond_;  // Prefetches the next block.
  mutable std::size_t values_until_prefetch_ = 0;
  std::string passed_key_;
  std::unique_ptr<PackedPageReader> packed_;  // Null until the first packed page.
  mutable BlockReference peeked_block_;       // The current packed page, if Peek has expanded it.
  // Has room for the values of a dense page, each at its place in the block.
  mutable std::unique_ptr<char[]> values_;
  mutable std::uint32_t decoded_position_ = kNowhere;
  mutable Result<void> status_;
  BlockWindow window_;
  std::uint32_t misses_in_a_row_ = 0;
  std::uint64_t readahead_bytes_ = 0;
};

}  // namespace firn
