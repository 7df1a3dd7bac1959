// SPDX-License-Identifier: Apache-2.0
//
// The row that describes a cluster's database as a whole (docs/internals/format/replica-state.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn {

class Engine;
class Snapshot;

inline constexpr std::string_view kDatabaseRowKey =
    "\xff\xff\xff\xff"
    "d";

struct DatabaseRow {
  // A keyspace has been created. Until then, keys that start with kKeyspaceMark are ordinary.
  bool has_keyspaces = false;
  std::chrono::milliseconds keep_changes_for{0};
  // While changes are kept: the revision of the last one, or the one at which the feed starts.
  std::uint64_t last_change = 0;
  // The revision at which the feed was turned on, if the database was empty then. Otherwise 0.
  std::uint64_t empty_at = 0;

  bool keeps_changes() const { return keep_changes_for.count() > 0; }
  friend bool operator==(const DatabaseRow&, const DatabaseRow&) = default;
};

std::string Encode(const DatabaseRow& row);
// Returns the defaults if there is no row.
Result<DatabaseRow> ReadDatabaseRow(const Engine& engine, const Snapshot* snapshot = nullptr);

}  // namespace firn
