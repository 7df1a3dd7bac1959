// SPDX-License-Identifier: Apache-2.0
//
// What stands behind firn::BulkLoad. All entries have one sequence, given out when the load begins,
// so that tables can be written as it goes. They are put into the tree where what is newer lies
// above and what is older below. Where that can't be, where a snapshot was taken meanwhile that
// would see them appear, and where changes are kept, they go the way of every other write.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "db/engine.h"
#include "db/keyspaces.h"
#include "db/version/version_set.h"
#include "firn/bulk_load.h"

namespace firn::internal {

class OpenBulkLoad {
 public:
  OpenBulkLoad(std::shared_ptr<Engine> engine, Keyspaces::Reference keyspace,
               SequenceNumber sequence);
  ~OpenBulkLoad();  // Deletes what was not finished.

  Result<void> Put(std::string_view key, std::string_view value);
  Result<void> Finish();

 private:
  [[gnu::visibility("hidden")]] Result<void> EndTable();
  [[gnu::visibility("hidden")]] Result<void> WriteAgain();
  [[gnu::visibility("hidden")]] Result<void> WriteBatches(bool returns_unseen);

  const std::shared_ptr<Engine> engine_;
  const Keyspaces::Reference keyspace_;
  const SequenceNumber sequence_;
  TableOutput output_;
  std::string key_;  // The last one.
  bool has_key_ = false;
  std::vector<TableMeta> tables_;  // Whose files are this object's.
  bool has_ended_ = false;
};

}  // namespace firn::internal
