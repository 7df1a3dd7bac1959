// SPDX-License-Identifier: Apache-2.0
//
// Tells Database::Transact which stored keys an attempt has used. Implemented in transaction.cc.
#pragma once

#include "db/write/key_set.h"
#include "firn/transaction.h"

namespace firn {

struct TransactionKeys {
  Footprint used;      // Includes only the visited part of a scan.
  KeySet scan_bounds;  // The next attempt may visit any of these.
};

// Call before the first scan. Other transactions do not pay for the bounds.
void RecordScanBounds(Transaction& transaction);
// Call after a commit that conflicted.
TransactionKeys KeysUsedBy(Transaction& transaction);

}  // namespace firn
