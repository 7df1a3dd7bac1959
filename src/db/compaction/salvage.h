// SPDX-License-Identifier: Apache-2.0
//
// Rewrites a damaged table in its level, so that compactions can proceed with the readable data.
// Intact blocks become ordinary tables. Each range of unreadable blocks becomes a separate table
// with the original filter and the damaged bytes. For keys that it may hold, it still returns
// kCorruption with the original location. Compactions skip such tables.
//
//   damaged   [a ........ XX .......... X ....... z]
//   becomes   [a ......][XX][..........][X][..... z]
//
// A damaged filter loses no data. A table cannot be salvaged if its index, properties or footer are
// unreadable, or if it does not match the manifest.
//
// No block is given up while the archive may have it (I-A8). Such a table is rewritten whole, once
// it has been healed or its object is back.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "db/version/table_output.h"
#include "db/version/version_edit.h"
#include "firn/result.h"

namespace firn {

struct SalvageSetup {
  TableOutput::Setup output;
  std::string directory;
  // Called every few blocks. An error aborts the salvage.
  std::function<Result<void>()> pause;
};

struct SalvageOutcome {
  // Replaces the old table with the new ones. Nothing changes until it is installed.
  std::optional<VersionEdit> edit;
  // If there is no edit, why the table cannot be rewritten. After kIo a retry may succeed.
  std::optional<Error> unreadable;
};

// Fails with kNoSpace or kIo if it cannot write, and then leaves no files behind.
Result<SalvageOutcome> SalvageTable(const TableMeta& table, int level, const SalvageSetup& setup);

}  // namespace firn
