// SPDX-License-Identifier: Apache-2.0
//
// Names and writes a new table for a flush or compaction, and deletes it if unfinished. A value
// larger than half a block goes to a blob file, which ends with the table. A dense table keeps
// somewhat larger ones. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "db/version/table_directory.h"
#include "db/version/version_set.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/keyspace.h"
#include "sstable/table_writer.h"

namespace firn {

// A fully written table or blob file. It becomes durable with file.Keep().
struct UnsyncedTable {
  TableMeta meta;
  ProvisionalFile file;
};

// Syncs and keeps all the files, or deletes all of them.
Result<void> KeepAll(std::vector<UnsyncedTable>& tables, FileSystem& files,
                     const TableDirectory& directory);

class TableOutput {
 public:
  // Shared by all outputs of a database. Must outlive them.
  struct Setup {
    FileSystem& files;
    const TableDirectory& tables;
    VersionSet& versions;  // Only allocates table numbers.
    const Options& options;
    const KeyspaceCodecs* codecs = nullptr;  // If null, all blocks use options.compression.
    std::uint64_t seed = 0;
    SequenceNumber range_deletes_applied_to{};  // See TableMeta.
    UnixTime now{0};
    UnixTime expiry_applied_to{0};  // See TableWriterOptions.
    bool separates_values = false;  // Large ones go to blob files.
    int blob_generation = 0;        // The birth_level of new blob files.
    CompressionHelp help{};
    bool is_filter_due = false;  // The entries have skipped the compaction filter.
    DenseOptions dense{};        // By default, all blocks are quick.
    // Adapts `dense` to a table that begins with this key. May be null.
    std::function<Result<void>(std::string_view key, DenseOptions& dense)> choose_pages{};
    bool tries_packing = false;  // See TableMeta::has_tried_packing.

    Result<std::unique_ptr<TableWriter>> CreateWriter(const TableName& name,
                                                      std::uint64_t expected_entries) const;
  };

  // Destruction deletes the file of a table that was begun and not finished.
  explicit TableOutput(const Setup& setup) : setup_(setup) {}
  TableOutput(const TableOutput&) = delete;
  TableOutput& operator=(const TableOutput&) = delete;

  // Creates the file, named for `level`, and reserves memory for the expected entries. kNoSpace,
  // kIo. Only Setup::choose_pages needs the first key, and adds its errors.
  Result<void> Begin(int level, std::uint64_t expected_entries, std::string_view first_key = {});
  Result<void> BeginNamed(const TableName& name, std::uint64_t expected_entries);
  bool begun() const { return writer_ != nullptr; }
  // A blob reference is kept as it is.
  Result<void> Add(const Entry& entry) {
    return Separates(entry) ? AddChunks(entry, entry.value.size(), nullptr) : writer_->Add(entry);
  }
  // See TableWriter::AddLarge.
  Result<void> AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value) {
    return Separates(entry) ? AddSeparated(entry, entry.value.size(), *value)
                            : writer_->AddLarge(entry, std::move(value));
  }
  // Like Add, with `value` in place of the entry's. Does not copy a large one.
  Result<void> AddOwned(Entry entry, std::string value);
  // Streams a value of `bytes` to the blob file. If it fails to read, the table can continue.
  Result<void> AddSeparated(const Entry& entry, std::size_t bytes, ValueSource& value) {
    return AddChunks(entry, bytes, &value);
  }
  // Whether a value that a quick table would separate stays in this one.
  bool KeepsInline(std::string_view key, std::size_t bytes) const {
    return bytes <= DenseValueBytesMax(setup_.options.block_bytes) && writer_->IsDense(key);
  }
  // See TableWriter.
  void NoteIncomplete() { writer_->NoteIncomplete(); }
  // The size to compare with Options::table_bytes: TableMeta::weight, or that of the blob file.
  std::uint64_t bytes() const;
  // The bytes in both files so far.
  std::uint64_t written_bytes() const;
  // Memory held until Finish for the filter, eight bytes per key, or for the index if that is more.
  std::size_t filter_memory_bytes() const { return writer_->filter_memory_bytes(); }
  // Returns the table, followed by its blob file if it has one. Syncs them; the caller syncs the
  // directory. The object can begin another table then.
  Result<std::vector<TableMeta>> Finish();
  // Like Finish, without the sync.
  Result<std::vector<UnsyncedTable>> Complete();

 private:
  bool Separates(const Entry& entry) const {
    return entry.value.size() > inline_bytes_max_ && entry.kind != Kind::kMerge &&
           !KeepsInline(entry.key, entry.value.size());
  }
  // Takes the value from `source`, or from the entry if that is null.
  Result<void> AddChunks(const Entry& entry, std::size_t bytes, ValueSource* source);
  Result<void> BeginBlobFile();

  const Setup setup_;
  const std::size_t inline_bytes_max_ =
      setup_.separates_values ? setup_.options.block_bytes / 2 : SIZE_MAX;
  TableName name_;
  std::unique_ptr<TableWriter> writer_;
  TableName blob_name_;
  std::unique_ptr<TableWriter> blob_writer_;  // Null until the table's first separated value.
  std::string chunk_;
  std::string reference_;
};

}  // namespace firn
