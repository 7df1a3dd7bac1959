// SPDX-License-Identifier: Apache-2.0
//
// Table I/O for repair: reads damaged tables, combines them, and writes the new database.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/directory.h"
#include "db/format/entry.h"
#include "db/version/table_file.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/block.h"
#include "sstable/table_format.h"
#include "sstable/table_writer.h"

namespace firn {

// --- Reading damaged tables.
//
// Reads every block with a valid checksum, in entry order. Needs only the footer and the extents at
// the end of the index; the filter, properties and index keys may be damaged. Not thread-safe.

// A run of unreadable blocks.
struct TableGap {
  std::uint64_t offset = 0;
  std::uint64_t end = 0;
  std::string reason;
  std::string after;   // The last key before the gap, or empty.
  std::string before;  // The first key after the gap, or empty.
};

class TableRemains {
 public:
  static constexpr std::uint64_t kReadBytes = std::uint64_t{512} << 10;

  // Positions on the first readable entry, if any. Reads about `read_bytes` at a time. kCorruption
  // if no block can be found; kUnsupported, kNotFound, kIo.
  static Result<std::unique_ptr<TableRemains>> Open(FileSystem& files, const std::string& path,
                                                    std::uint64_t read_bytes = kReadBytes);

  bool valid() const { return position_ < block_.count(); }
  // Valid until the next move.
  const Entry& entry() const { return entry_; }
  Result<void> Next();

  // The table's own properties, or nullopt if they are damaged.
  const std::optional<table_format::Description>& description() const { return description_; }

  // Complete once valid() is false.
  const std::vector<TableGap>& gaps() const { return gaps_; }
  // File bytes read or skipped so far.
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
  std::vector<table_format::BlockExtent> extents_;  // In file order.
  std::size_t next_block_ = 0;
  std::string window_;  // File contents from window_at_, plus slack.
  std::uint64_t window_at_ = 0;
  std::uint64_t window_end_ = 0;
  std::string scratch_;  // Decompression buffer.
  Block block_;
  std::uint32_t position_ = 0;
  std::string key_;
  Entry entry_;
  std::string last_key_;  // Last key of the last readable block.
  std::vector<TableGap> gaps_;
  bool in_gap_ = false;
};

// --- Repair output.
//
// The new database. Until Finish it has a marker file instead of SUPER, and the destructor deletes
// it. Not thread-safe.

class RepairOutput {
 public:
  // Creates the directory or uses an empty one. Otherwise fails with kAlreadyExists.
  static Result<std::unique_ptr<RepairOutput>> Create(std::shared_ptr<FileSystem> files,
                                                      std::string directory, std::uint64_t seed);
  ~RepairOutput();
  RepairOutput(const RepairOutput&) = delete;
  RepairOutput& operator=(const RepairOutput&) = delete;

  FileSystem& files() { return *files_; }
  std::string PathOf(const TableName& name) const { return tables_->PathOf(name); }

  Result<std::unique_ptr<TableWriter>> BeginTable(const TableName& name);
  // Reads a whole table in the output directory and checks it against its manifest entry.
  Result<void> Verify(const TableMeta& meta) const;

  // Creates the database from the tables that `edit` adds. Must be the last call.
  Result<void> Finish(const VersionEdit& edit);

 private:
  RepairOutput(std::shared_ptr<FileSystem> files, std::string directory, std::uint64_t seed);
  std::string MarkPath() const { return JoinPath(directory_, kUnfinishedRepairFileName); }

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::uint64_t seed_;
  const std::shared_ptr<TableDirectory> tables_;
  bool made_directory_ = false;
  bool finished_ = false;
};

// --- Combining tables.
//
// Compacts tables whose levels are unknown into one sorted level, keeping each key's newest value
// and the operands above it. Disjoint tables are read in turn, so only a few use memory at once.

// A table that can be opened.
struct MergeInput {
  FileSystem* files = nullptr;
  std::string path;
  std::string smallest_key;
  std::string largest_key;  // Upper bound, or empty if unknown.
};

struct MergeSetup {
  RepairOutput& output;
  TableNumber next;  // The first free number.
  int level = 1;     // Used in output names.
  // Called after each table is read.
  std::function<void(const std::string& path, const TableRemains& remains)> on_read;
  std::function<Result<void>(std::uint64_t bytes)> on_progress;  // Bytes read since the last call.
};

Result<std::vector<TableMeta>> MergeRemains(std::vector<MergeInput> inputs,
                                            const MergeSetup& setup);

}  // namespace firn
