// SPDX-License-Identifier: Apache-2.0
//
// The rows of the change feed (docs/internals/format/replica-state.md, "Changes"). Each expires,
// and names the revision of the change before it. A follower thus knows whether it has missed one,
// although revisions have gaps (I-R47).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "replica/state/database_row.h"
#include "replica/state/group_batch.h"
#include "replica/types/database_commands.h"

namespace firn {

inline constexpr std::string_view kChangeRowPrefix =
    "\xff\xff\xff\xff"
    "c";

// The mutations of one command, or a part of them.
struct ChangeRow {
  std::uint64_t previous = 0;  // The revision of the change before the first.
  UnixTime time{0};
  bool ends_commit = true;
  bool drops_keyspace = false;
  std::vector<std::uint64_t> revisions{};  // One for each mutation.
  CommitCommand commit{};                  // Only keyspaces and mutations.
};

// `revision` is that of the row's last change.
std::string ChangeRowKey(std::uint64_t revision);
Result<ChangeRow> DecodeChangeRow(std::string_view bytes);

// Writes the changes of one command as one or more rows, and fills in their links and time.
void WriteChanges(const ChangeRow& changes, DatabaseRow& database, GroupBatch& batch);

}  // namespace firn
