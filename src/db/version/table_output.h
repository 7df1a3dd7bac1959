// SPDX-License-Identifier: Apache-2.0
//
// One new table of the database: named, written, and either finished or taken away again. Of a
// flush or compaction; one thread.
#pragma once

#include <memory>
#include <utility>

#include "db/format/keyspace.h"
#include "db/version/table_file.h"
#include "db/version/version_set.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"
#include "sstable/table_writer.h"

namespace firn {

// A table whose file is complete; it is there for good when the file is kept.
struct UnsyncedTable {
  TableMeta meta;
  ProvisionalFile file;
};

class TableOutput {
 public:
  // What every output of a database has in common. Outlives the outputs.
  struct Setup {
    FileSystem& files;
    const TableDirectory& tables;
    VersionSet& versions;  // For numbers alone.
    const Options& options;
    const KeyspaceCodecs* codecs = nullptr;  // Null: all blocks have the codec of the options.
    std::uint64_t seed = 0;
    SequenceNumber range_deletes_applied_to{};  // TableMeta
    UnixTime now{0};
    bool needs_expired_entries = false;  // TableWriterOptions
  };

  // Destruction deletes the file of a table that was begun and not finished.
  explicit TableOutput(const Setup& setup) : setup_(setup) {}
  TableOutput(const TableOutput&) = delete;
  TableOutput& operator=(const TableOutput&) = delete;

  // Creates the file, named for `level`. Room is set aside at once for as many entries as are
  // expected. kNoSpace, kIo.
  Result<void> Begin(int level, std::uint64_t expected_entries);
  bool begun() const { return writer_ != nullptr; }
  Result<void> Add(const Entry& entry) { return writer_->Add(entry); }
  Result<void> AddLarge(const Entry& entry, std::unique_ptr<ValueSource> value) {
    return writer_->AddLarge(entry, std::move(value));
  }
  std::uint64_t bytes() const { return writer_->estimated_file_bytes(); }
  // What is held until Finish can make the filter: eight bytes for each key.
  std::size_t filter_memory_bytes() const { return writer_->filter_memory_bytes(); }
  // Syncs the file; the caller syncs the directory. The object can begin another table then.
  Result<TableMeta> Finish();
  // The same without the sync.
  Result<UnsyncedTable> Complete();

 private:
  const Setup setup_;
  TableName name_;
  std::unique_ptr<TableWriter> writer_;
};

}  // namespace firn
