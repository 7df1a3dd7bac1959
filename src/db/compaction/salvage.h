// SPDX-License-Identifier: Apache-2.0
//
// Rewrites a damaged table in its place, so that merges can go on with all that can be read of it.
// Its intact blocks become ordinary tables. Each stretch of blocks that cannot be read is left as a
// table of its own, with the filter of the old one: for the keys that may have been in those blocks
// it answers kCorruption, as the damaged table did, names where the damage was found, and keeps the
// damaged bytes. Merges leave such tables alone (damage.h).
//
//   damaged   [a ........ XX .......... X ....... z]
//   becomes   [a ......][XX][..........][X][..... z]
//
// A damaged filter costs nothing, since blocks and index tell all. A table whose index, properties
// or footer cannot be read, or that is another than the manifest means, cannot be rewritten.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "db/version/table_file.h"
#include "db/version/version_edit.h"
#include "db/version/version_set.h"
#include "firn/result.h"

namespace firn {

struct SalvageSetup {
  TableOutput::Setup output;
  std::string directory;
  // Called every few blocks; an error ends the work with it.
  std::function<Result<void>()> pause;
};

struct SalvageOutcome {
  // Puts the new tables in the place of the old one; until it is in effect nothing has changed.
  std::optional<VersionEdit> edit;
  // Without an edit, why the table cannot be rewritten. kIo, as from a disk that refuses to read:
  // it may go better another time.
  std::optional<Error> unreadable;
};

// Of a table of `level`. Fails with kNoSpace, kIo where it cannot write; then no file is left.
Result<SalvageOutcome> SalvageTable(const TableMeta& table, int level, const SalvageSetup& setup);

}  // namespace firn
