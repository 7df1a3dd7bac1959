// SPDX-License-Identifier: Apache-2.0
//
// What can still be read of a table file: every block whose checksum holds, in entry order, without
// what else an open table needs. Blocks are found by the footer and the extents at the end of the
// index; filter, properties and the keys of the index may be damaged. Not thread-safe.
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

// --- Table remains.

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

// --- Repair output.
//
// The database that a repair makes. Until Finish it has no SUPER, and a file that tells why; what
// is not finished goes away with this object. One thread.

class RepairOutput {
 public:
  // Makes the directory, or takes an empty one. kAlreadyExists when it holds anything.
  static Result<std::unique_ptr<RepairOutput>> Create(std::shared_ptr<FileSystem> files,
                                                      std::string directory, std::uint64_t seed);
  ~RepairOutput();
  RepairOutput(const RepairOutput&) = delete;
  RepairOutput& operator=(const RepairOutput&) = delete;

  FileSystem& files() { return *files_; }
  std::string PathOf(const TableName& name) const { return tables_->PathOf(name); }

  Result<std::unique_ptr<TableWriter>> BeginTable(const TableName& name);
  // Reads the whole table, which stands here, and checks it against what the manifest says of it.
  Result<void> Verify(const TableMeta& meta) const;

  // Makes a database of the tables that `edit` adds. Nothing can be done afterwards.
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

// --- Repair merge.
//
// Merges tables of which nobody knows how they lay: of all that can be read of them, the newest
// value of each key and the operands that change it become one sorted level. Tables that follow
// each other in key order are read one after the other, so memory is that of a few.

// A table that can be opened.
struct MergeInput {
  FileSystem* files = nullptr;
  std::string path;
  std::string smallest_key;
  std::string largest_key;  // Nothing larger is in it; empty when that is not known.
};

struct MergeSetup {
  RepairOutput& output;
  TableNumber next;  // Free, and all above.
  int level = 1;     // That the outputs are named for.
  // Told of each table once it was read.
  std::function<void(const std::string& path, const TableRemains& remains)> on_read;
  std::function<Result<void>(std::uint64_t bytes)> on_progress;  // Written since the last call.
};

Result<std::vector<TableMeta>> MergeRemains(std::vector<MergeInput> inputs,
                                            const MergeSetup& setup);

}  // namespace firn
