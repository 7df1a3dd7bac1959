// SPDX-License-Identifier: Apache-2.0
//
// Reads one snapshot of an embedded database into a sink.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/transfer/record.h"
#include "firn/database.h"

namespace firn::transfer {

struct DumpScope {
  // Only this keyspace, whose name the records then omit. The empty name is the database itself.
  std::optional<std::string> keyspace{};
  std::string lower{};
  std::optional<std::string> upper{};
};

// Roughly how many keys DumpDirectory reads, for showing progress. 0 if that is unknown.
std::uint64_t EstimateKeys(const Database& database, const DumpScope& scope);

// The list of keyspaces is not part of a snapshot, so a Reader must not poll meanwhile.
Result<void> DumpDirectory(const Database& database, const DumpScope& scope, RecordSink& sink);

}  // namespace firn::transfer
