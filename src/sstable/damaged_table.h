// SPDX-License-Identifier: Apache-2.0
//
// The reader of damaged tables, used by repair and by compaction's salvage. Unlike Table, it needs
// only an intact footer, and damage to one block or section does not affect the others. Errors do
// not name the table. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"
#include "format/entry.h"
#include "sstable/block.h"
#include "sstable/table_format.h"

namespace firn {

// A run of unreadable blocks.
struct TableGap {
  std::uint64_t offset = 0;
  std::uint64_t end = 0;
  std::string reason;
  std::string after;   // The last key before the gap, or empty.
  std::string before;  // The first key after the gap, or empty.
};

class DamagedTable {
 public:
  // Reads the footer, the properties and the dictionary. Later reads fetch at least
  // `readahead_bytes`. kCorruption if the footer is damaged; kUnsupported, kNotFound, kIo.
  static Result<std::unique_ptr<DamagedTable>> Open(FileSystem& files, const std::string& path,
                                                    std::uint64_t readahead_bytes = 0);
  static Result<std::unique_ptr<DamagedTable>> Open(std::shared_ptr<const ReadableFile> file);

  const table_format::Footer& footer() const { return footer_; }
  // The properties including file_bytes, or kCorruption.
  const Result<table_format::Description>& description() const { return description_; }
  // The error of the dictionary, even if it could be read from intact copies of its pieces.
  const Result<void>& dictionary_check() const { return dictionary_check_; }
  // Null unless the table has a readable phrase table.
  const std::shared_ptr<const PhraseTable>& phrases() const { return phrases_; }
  // The last error that the file returned, if any.
  const std::optional<Error>& read_error() const { return read_error_; }

  // Random access. Each result is valid until the next read. Only ReadBytes skips verification.
  Result<std::string_view> ReadBytes(std::uint64_t offset, std::uint64_t length);
  Result<std::string_view> ReadSection(const table_format::Extent& extent);
  Result<std::string_view> ReadUncompressed(const table_format::BlockExtent& extent);
  Result<Block> ReadBlock(const table_format::BlockExtent& extent);

  // Scans the entries of all intact blocks. The filter, the properties and most of the index may be
  // damaged. Call StartScan once; it returns kCorruption if it cannot locate any block.
  Result<void> StartScan();
  bool valid() const { return position_ < block_.count(); }
  const Entry& entry() const { return entry_; }
  Result<void> Next();
  // Complete once valid() is false.
  const std::vector<TableGap>& gaps() const { return gaps_; }

 private:
  DamagedTable() = default;
  Result<void> OpenDictionary();
  Result<void> EnterNextBlock();

  std::shared_ptr<const ReadableFile> file_;
  std::uint64_t file_bytes_ = 0;
  std::uint64_t readahead_bytes_ = 0;
  table_format::Footer footer_;
  Result<table_format::Description> description_ = table_format::Description{};
  Result<void> dictionary_check_;
  std::shared_ptr<const PhraseTable> phrases_;
  std::unique_ptr<const ZstdDictionary> zstd_;
  std::optional<Error> read_error_;
  std::string window_;  // File contents from window_at_, plus slack.
  std::uint64_t window_at_ = 0;
  std::string decompressed_;

  std::vector<table_format::BlockExtent> unread_;  // Last block first.
  Block block_;
  std::uint32_t position_ = 0;
  std::string key_;
  Entry entry_;
  std::vector<TableGap> gaps_;
};

}  // namespace firn
