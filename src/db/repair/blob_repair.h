// SPDX-License-Identifier: Apache-2.0
//
// The part of a repair that recovers blob files. It runs before the tables are recovered, which
// then lose the entries whose values are gone. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "db/version/table_directory.h"
#include "db/version/table_meta.h"
#include "db/version/table_output.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "format/entry.h"

namespace firn {

class BlobRepair {
 public:
  struct Setup {
    FileSystem& original;
    std::string from;  // The directory of the damaged database.
    TableOutput::Setup output;
    // Copies a file into the new database as it is.
    std::function<Result<void>(const TableName& name)> copy;
  };
  explicit BlobRepair(Setup setup) : setup_(std::move(setup)) {}

  // Recovers the readable chunks of an existing file. `expected` is its manifest entry, or null if
  // that is unknown; of several files with one id, the one with the most chunks then stays. Returns
  // the damage, or an empty string.
  Result<std::string> Recover(const TableName& name, const TableMeta* expected);

  // Whether all blob files that the table references are undamaged.
  bool AreIntact(const TableMeta& table) const;
  // Whether the entry refers to a value that was not recovered.
  bool IsLost(const Entry& entry) const;
  // Adds the files that the edit's tables reference to it, and deletes the others.
  Result<void> Finish(VersionEdit& edit);

 private:
  struct File {
    TableMeta meta;
    bool is_intact = false;
    std::vector<std::uint32_t> ordinals{};  // Ascending.
  };

  Result<File> ReadCopy(const TableName& name, const TableMeta* expected) const;
  // The result has no ordinals, and no file, if nothing is readable.
  Result<File> Rebuild(const TableName& name, const TableMeta* expected) const;
  Result<void> Delete(const TableName& name) const;

  const Setup setup_;
  std::map<BlobFileId, File> files_;
};

}  // namespace firn
