// SPDX-License-Identifier: Apache-2.0
//
// The database that a repair makes. Until Finish it has no SUPER, and a file that tells why; what
// is not finished goes away with this object. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "db/directory_listing.h"
#include "db/version/table_file.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/table_writer.h"

namespace firn {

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

}  // namespace firn
