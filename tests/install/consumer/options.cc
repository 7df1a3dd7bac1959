// SPDX-License-Identifier: Apache-2.0
//
// Sets one field of each options struct and omits the rest, as callers do.
#include <firn/database.h>

firn::Result<void> NameOneOption() {
  firn::Result<firn::Database> database = firn::Database::Open("db", {.bloom_bits_per_key = 12});
  if (!database) {
    return database.error();
  }
  const firn::Snapshot now = database->TakeSnapshot();
  if (!database->Get("user:1", {.snapshot = &now}).has_value() ||
      !database->Get("user:1", {.fill_cache = false}).has_value() ||
      !database->Put("user:1", "Alice", {.durability = firn::Durability::kDisk}) ||
      !database->Put("user:1", "Alice", {.applied_index = 1})) {
    return firn::Error{.code = firn::ErrorCode::kIo};
  }
  for (const firn::ScanOptions& options :
       {firn::ScanOptions{.lower = "a"}, firn::ScanOptions{.upper = "z"},
        firn::ScanOptions{.prefix = "user:"}, firn::ScanOptions{.reverse = true},
        firn::ScanOptions{.snapshot = &now}, firn::ScanOptions{.fill_cache = false}}) {
    if (firn::Result<void> end = database->Scan(options).status(); !end) {
      return end;
    }
  }
  return {};
}
