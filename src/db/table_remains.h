// SPDX-License-Identifier: Apache-2.0
//
// What can still be read of a table file: every block whose checksum holds, in entry order, without
// what else an open table needs. Blocks are found by the footer and the extents at the end of the
// index; filter, properties and the keys of the index may be damaged. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/format/entry.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/table_format.h"

namespace firn {

// Blocks in a row that cannot be read.
struct TableGap {
  std::uint64_t offset = 0;
  std::uint64_t end = 0;
  std::string reason;
  std::string after;   // The last key before them; empty when there is none.
  std::string before;  // The first key behind them; empty when there is none.
};

class TableRemains {
 public:
  static constexpr std::uint64_t kReadBytes = std::uint64_t{512} << 10;

  // Stands at the first entry that can be read, if there is any. Reads about `read_bytes` at once.
  // kCorruption when no block can be found; kUnsupported, kNotFound, kIo.
  static Result<std::unique_ptr<TableRemains>> Open(FileSystem& files, const std::string& path,
                                                    std::uint64_t read_bytes = kReadBytes);

  bool valid() const { return position_ < block_.count(); }
  // Holds until the next move.
  const Entry& entry() const { return entry_; }
  Result<void> Next();

  // What the file says of itself; nothing when that is damaged.
  const std::optional<table_format::Description>& description() const { return description_; }

  // Complete once valid() is false.
  const std::vector<TableGap>& gaps() const { return gaps_; }
  // Of the file, read and passed over so far.
  std::uint64_t bytes_passed() const {
    return next_block_ == 0 ? 0 : extents_[next_block_ - 1].end();
  }

 private:
  TableRemains(std::unique_ptr<ReadableFile> file, std::uint64_t table_id, std::uint64_t read_bytes)
      : file_(std::move(file)), table_id_(table_id), read_bytes_(read_bytes) {}

  Result<void> Describe(const table_format::Extent& properties);
  Result<void> FindBlocks(std::uint64_t index_end);
  Result<void> EnterNextBlock();
  // Makes the block the current one. kCorruption says why it cannot be read.
  Result<void> Load(const table_format::BlockExtent& extent);
  Result<std::string_view> Stored(const table_format::BlockExtent& extent);
  void Take();
  void NoteGap(const table_format::BlockExtent& extent, const std::string& reason);

  const std::unique_ptr<ReadableFile> file_;
  const std::uint64_t table_id_;
  const std::uint64_t read_bytes_;
  std::optional<table_format::Description> description_;
  std::vector<table_format::BlockExtent> extents_;  // In the order of the file.
  std::size_t next_block_ = 0;
  std::string window_;  // Bytes of the file from window_at_ on, and some more.
  std::uint64_t window_at_ = 0;
  std::uint64_t window_end_ = 0;
  std::string scratch_;  // Of a block that was compressed.
  Block block_;
  std::uint32_t position_ = 0;
  std::string key_;
  Entry entry_;
  std::string last_key_;  // Of the last block that could be read.
  std::vector<TableGap> gaps_;
  bool in_gap_ = false;
};

}  // namespace firn
