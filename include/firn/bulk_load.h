// SPDX-License-Identifier: Apache-2.0
//
// Puts many keys that are in order into tables at once, past log, memtable and merges:
//
//   firn::BulkLoad load = database.BeginBulkLoad().value();
//   for (…) load.Put(key, value).value();
//   load.Finish().value();
//
// Nobody sees any of it before Finish, and then all of it; it replaces what the keys had before.
// Destroying a load before Finish discards it. One thread; others may read and write meanwhile. Of
// a key that somebody else writes meanwhile either value may stay.
//
// With Options::keep_changes_for, or if a snapshot or transaction that began after the load is
// still open, Finish writes the keys like all others, which is slower. Beyond 64 MiB other writers
// then wait until all of it is written, so that readers still see all or nothing; if the process is
// killed or the disk is full before that, a part of the load stays.
#pragma once

#include <memory>
#include <string_view>

#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class OpenBulkLoad;
}  // namespace internal

class BulkLoad {
 public:
  explicit BulkLoad(std::unique_ptr<internal::OpenBulkLoad> implementation);
  BulkLoad(BulkLoad&&) noexcept;
  BulkLoad& operator=(BulkLoad&&) noexcept;
  ~BulkLoad();

  // Keys ascend; kInvalidArgument for one that does not.
  Result<void> Put(std::string_view key, std::string_view value);
  // Flushes memtables first. The last call, whatever it returns.
  Result<void> Finish();

 private:
  std::unique_ptr<internal::OpenBulkLoad> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
