// SPDX-License-Identifier: Apache-2.0
//
// What is copied without being read is checked here: a backup must not carry damage away, nor a
// restored store begin with it.
#pragma once

#include <memory>
#include <string>

#include "base/check.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/table.h"

namespace firn {

// Reads the whole file, if it is a table, and checks every block of it. kCorruption names the
// block.
inline Result<void> CheckTable(FileSystem& files, const std::string& directory,
                               const std::string& name) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  if (!ParseTableName(name)) {
    return {};
  }
  FIRN_TRY_ASSIGN(
      const std::shared_ptr<const Table> table,
      Table::Open(files, JoinPath(directory, name), std::make_shared<BlockCache>(kCacheBytes)));
  FIRN_TRY(table->Verify());
  return {};
}

}  // namespace firn
