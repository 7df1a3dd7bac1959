// SPDX-License-Identifier: Apache-2.0
//
// Validates what a transaction has read. Only live rows count, so the verdict does not depend on
// which tombstones and old versions a replica still has (I-R44, decision 45).
#pragma once

#include <optional>
#include <vector>

#include "db/engine.h"
#include "replica/state/group_batch.h"
#include "replica/types/database_commands.h"

namespace firn {

// Takes checks of ranges. However they overlap, it passes over each row once, and reads at most one
// more than they count. See SpanScan for `has_keyspaces`.
Result<bool> HoldInStore(std::vector<ReadCheck> checks, const Engine& engine,
                         std::optional<bool> has_keyspaces);

// Reads the rows that HoldInStore may need. It does not judge them, because the store may lag.
Result<void> LoadCheckedRows(std::vector<ReadCheck> checks, const Engine& engine);

// Whether all checks hold after the earlier commands of the group.
Result<bool> AreReadsCurrent(const CommitCommand& commit, GroupBatch& batch, bool has_keyspaces);

}  // namespace firn
