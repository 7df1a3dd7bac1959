// SPDX-License-Identifier: Apache-2.0
//
// Checks the order that every read relies on (docs/internals/invariants.md I-V3): a newer version
// of a key never lies below an older one. Metadata clears most tables; the rest are read, without
// their large values.
#pragma once

#include <functional>
#include <memory>

#include "db/version/version.h"
#include "firn/result.h"
#include "sstable/table.h"

namespace firn {

struct VersionOrderCheck {
  const Version& version;
  std::function<Result<std::shared_ptr<const Table>>(const TableFile&)> open;
  const KeyRange* range = nullptr;  // The keys to check; null means all.
  // Skips unreadable tables, and keys that they may hold, instead of failing.
  bool tolerates_damage = false;
};

// kCorruption names the key and the tables that hold its versions in the wrong order. Otherwise
// fails as reading a table does.
Result<void> CheckVersionOrder(const VersionOrderCheck& check);

}  // namespace firn
