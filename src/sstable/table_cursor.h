// SPDX-License-Identifier: Apache-2.0
//
// Walks a table as one reader sees it, in both directions, at the same cost. The cursor holds a
// reference to the block it is in. Most blocks are simple: each key has one
// version and the reader sees all of them; there a step is one addition, and the key is put
// together only when it is asked for.
//
// A merge that knows how far it may go takes the Steps… functions: so many steps by NextInBlock or
// PrevInBlock need no comparison. Blocks that come from the file one after the other are read
// ahead.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/key_head.h"
#include "db/format/entry.h"
#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/table.h"

namespace firn {

// --- Table cursor.

// A VisibleCursor. Moving may read from disk. Not under an EpochGuard, not thread-safe.
class Table::Cursor {
 public:
  // How a cursor comes to the values of kLargeValueBytes or more that are not cached: they are in
  // memory, or it waits for LoadValue. For one of several cursors, most of whose values are looked
  // at later or not at all.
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
  // The first steps of Seek(key), which must follow. Each asks for the memory that the next one
  // looks at: part of the index, the slot of the block that it names, the block. Who seeks in
  // several tables takes each step in all of them, so that their cache misses overlap.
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
  // Whether the bytes of the value are anything until LoadValue has brought them. Requires valid().
  bool value_is_left_out() const { return value_is_left_out_; }
  // After an error the cursor is nowhere and shows it as its status.
  void LoadValue();
  // The same value, for a consumer that reads it, and so probably the next ones.
  std::string_view value() const {
    if (values_before_expecting_ > 0 && --values_before_expecting_ == 0) [[unlikely]] {
      Expect(Move::kForward, block_->count() - position_);
    }
    beyond_.Ask();
    return block_->value(position_);
  }

  // Ok, or why the last move ended nowhere: kCorruption, kIo.
  const Result<void>& status() const { return status_; }

  // How many steps can be taken within the block; 0 where stepping needs care. Each requires
  // valid().
  std::uint32_t StepsForward() const { return simple_ ? block_->count() - 1 - position_ : 0; }
  std::uint32_t StepsBackward() const { return simple_ ? position_ : 0; }
  // How many of the steps forward lead to keys below `key`.
  std::uint32_t StepsBefore(std::string_view key) const {
    return simple_ ? std::max(block_->LowerBound(key, kSequenceMax), position_ + 1) - position_ - 1
                   : 0;
  }
  // How many of the steps backward lead to keys above `key`, and how many to keys not below it.
  std::uint32_t StepsAfter(std::string_view key) const {
    return simple_ ? position_ - std::min(block_->UpperBound(key), position_) : 0;
  }
  std::uint32_t StepsDownTo(std::string_view key) const {
    return simple_ ? position_ - std::min(block_->LowerBound(key, kSequenceMax), position_) : 0;
  }
  // One of those steps.
  void NextInBlock() { ++position_; }
  void PrevInBlock() { --position_; }

  // A reference to the block that key and value lie in, for a value that outlives the position.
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

  std::shared_ptr<const Table> owner_;  // Null where somebody else keeps the table.
  const Table* table_;
  SequenceNumber as_of_;
  bool fill_cache_;
  bool leaves_values_out_ = false;
  bool value_is_left_out_ = false;
  bool simple_ = false;
  Block::Range near_;                              // The part of the index where that is.
  std::uint32_t next_block_ = kNowhere;            // The block that the next Seek goes to.
  std::uint32_t number_ = 0;                       // Of the block.
  std::uint32_t position_ = 0;                     // In the block.
  const Block* block_ = nullptr;                   // Null: not valid.
  BlockReference holder_;                          // Keeps block_.
  mutable std::uint32_t key_position_ = kNowhere;  // What key_ was made for.
  mutable std::size_t key_bytes_ = 0;
  mutable KeyBuffer key_;             // Starts with the prefix of the block.
  mutable PiecewisePrefetch beyond_;  // The block that comes next.
  mutable std::size_t values_before_expecting_ = 0;
  std::string passed_key_;
  Result<void> status_;
  BlockWindow window_;
  std::uint32_t misses_in_a_row_ = 0;
  std::uint64_t readahead_bytes_ = 0;
};

// --- Table scan.
//
// Reads every version of a table in entry order, for compactions. Takes cached blocks where it
// meets them but leaves the cache as it was: what it reads from the file, in large pieces, is
// neither kept nor counted as use. Not under an EpochGuard, not thread-safe.

class Table::Scan {
 public:
  // Whether blocks in the cache spare a read. Table::Verify wants the file.
  enum class Cached { kUse, kIgnore };
  // Whether large values are in memory when the scan comes to them.
  enum class LargeValues { kLoaded, kLeftOut };

  static constexpr std::uint64_t kReadBytes = std::uint64_t{512} << 10;

  // Starts at the first entry. Reads about `read_bytes` at once, a block at least, and holds as
  // much.
  explicit Scan(std::shared_ptr<const Table> table, Cached cached = Cached::kUse,
                std::uint64_t read_bytes = kReadBytes,
                LargeValues large_values = LargeValues::kLoaded);
  Scan(const Scan&) = delete;
  Scan& operator=(const Scan&) = delete;

  // To the newest version of the first key >= `key`.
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
  // Holds until the next move.
  const Entry& entry() const { return entry_; }
  // Whether the bytes of its value are anything. Then OpenValue gives what reads them, also after
  // the next move.
  bool value_is_left_out() const { return value_is_left_out_; }
  std::unique_ptr<ValueSource> OpenValue() const;
  // Ok at the end of the table, or why the last move ended nowhere: kCorruption, kIo.
  const Result<void>& status() const { return status_; }

  // The block that the entry is in, and whether it is the first one there.
  const Block& block() const { return block_; }
  std::uint32_t block_number() const { return number_; }
  bool at_block_start() const { return position_ == 0; }
  // From the file so far.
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

  std::shared_ptr<const Table> owner_;  // Null when a member of the table itself scans.
  const Table* table_;
  Cached cached_;
  std::uint64_t read_bytes_;
  LargeValues large_values_ = LargeValues::kLoaded;
  bool valid_ = false;
  bool value_is_left_out_ = false;
  std::uint32_t number_ = 0;
  std::uint32_t position_ = 0;
  Block block_;            // In holder_, window_ or scratch_.
  BlockReference holder_;  // Of a cached block, or one without its value.
  BlockWindow window_;
  std::string scratch_;
  std::string key_;
  Entry entry_;
  Result<void> status_;
  std::uint64_t bytes_read_ = 0;
};

}  // namespace firn
