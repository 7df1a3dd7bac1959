// SPDX-License-Identifier: Apache-2.0
//
// Reads every version of a table in entry order, for compactions. Uses cached blocks without
// marking them used. Reads the rest from the file in large pieces, without filling the cache. Not
// thread-safe. Do not use under an EpochGuard.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/key_head.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/block_reader.h"
#include "sstable/stored_value.h"
#include "sstable/table.h"

namespace firn {

class Table::Scan {
 public:
  // Whether to use cached blocks. Table::Verify must read the file.
  enum class Cached { kUse, kIgnore };
  // Whether large values are loaded eagerly.
  enum class LargeValues { kLoaded, kDeferred };

  static constexpr std::uint64_t kReadBytes = std::uint64_t{512} << 10;

  // Starts at the first key >= `from`. Reads and buffers about `read_bytes` at a time, at least one
  // block.
  explicit Scan(std::shared_ptr<const Table> table, Cached cached = Cached::kUse,
                std::uint64_t read_bytes = kReadBytes,
                LargeValues large_values = LargeValues::kLoaded, std::string_view from = {});
  Scan(const Scan&) = delete;
  Scan& operator=(const Scan&) = delete;

  // Moves to the newest version of the first key >= `key`.
  void Seek(std::string_view key);
  // Moves to an entry that has about this fraction of the table before it.
  void SeekToFraction(double fraction);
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
  bool value_is_deferred() const { return value_is_deferred_; }
  std::unique_ptr<ValueSource> OpenValue() const;
  // Ok at the end of the table, or the error that invalidated the scan: kCorruption, kIo.
  const Result<void>& status() const { return status_; }

  const Table& table() const { return *table_; }
  // The current block.
  const Block& block() const { return block_; }
  std::uint32_t block_number() const { return number_; }
  // Counts file reads only.
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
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
  Result<std::span<char>> Stored(std::uint32_t number);

  const std::shared_ptr<const Table> table_;
  Cached cached_;
  std::uint64_t read_bytes_;
  LargeValues large_values_ = LargeValues::kLoaded;
  bool valid_ = false;
  bool value_is_deferred_ = false;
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
