// SPDX-License-Identifier: Apache-2.0
//
// `firn import` migrates a database from another engine.
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"

namespace firn::cli {

void AddImportCommand(const Command& firn) {
  const Command parent = firn.Add("import", "Migrate a database from another engine", R"(Examples:
  firn import leveldb /var/lib/app/db
  firn import rocksdb /var/lib/app/db --to /var/lib/app/new

For a CSV, TSV or JSON file, use 'firn load'.)");
  AddImportLevelDBCommand(parent);
  AddImportRocksDBCommand(parent);
}

}  // namespace firn::cli
