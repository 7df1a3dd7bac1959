// SPDX-License-Identifier: Apache-2.0
//
// Checks the order that every read relies on (docs/invariants.md I-V3): a newer version of a key
// never lies below an older one. Metadata clears most tables; the rest are read, without their
// large values.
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
  const KeyRange* range = nullptr;  // Of the keys to check; null: all.
  // Passes over what cannot be read, and over keys that it may hold, instead of failing.
  bool tolerates_damage = false;
};

// kCorruption names the key and the tables that hold its versions in the wrong order. Otherwise
// fails as reading a table does.
Result<void> CheckVersionOrder(const VersionOrderCheck& check);

}  // namespace firn
