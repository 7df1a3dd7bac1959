// SPDX-License-Identifier: Apache-2.0
//
// Names and writes a new table for a flush or compaction, and deletes it if unfinished. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "db/version/table_directory.h"
#include "db/version/version_set.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"
#include "format/keyspace.h"
#include "sstable/table_writer.h"

namespace firn {

// A fully written table. It becomes durable with file.Keep().
struct UnsyncedTable {
  TableMeta meta;
  ProvisionalFile file;
};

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
  };

  // Destruction deletes the file of a table that was begun and not finished.
  explicit TableOutput(const Setup& setup) : setup_(setup) {}
  TableOutput(const TableOutput&) = delete;
  TableOutput& operator=(const TableOutput&) = delete;

  // Creates the file, named for `level`, and reserves memory for the expected entries. kNoSpace,
  // kIo.
  Result<void> Begin(int level, std::uint64_t expected_entries) {
    return BeginNamed({level, setup_.versions.NewTableNumber()}, expected_entries);
  }
  Result<void> BeginNamed(const TableName& name, std::uint64_t expected_entries);
  bool begun() const { return writer_ != nullptr; }
  Result<void> Add(const Entry& entry) { return writer_->Add(entry); }
  Result<void> AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value) {
    return writer_->AddLarge(entry, std::move(value));
  }
  std::uint64_t bytes() const { return writer_->estimated_file_bytes(); }
  // Memory held until Finish for the filter, eight bytes per key, or for the index if that is more.
  std::size_t filter_memory_bytes() const { return writer_->filter_memory_bytes(); }
  // Syncs the file; the caller syncs the directory. The object can begin another table then.
  Result<TableMeta> Finish();
  // Like Finish, without the sync.
  Result<UnsyncedTable> Complete();

 private:
  const Setup setup_;
  TableName name_;
  std::unique_ptr<TableWriter> writer_;
};

}  // namespace firn
