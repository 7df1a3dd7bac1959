// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::BulkLoad. All entries share a sequence reserved at the start, so tables can be
// written incrementally. They are ingested below newer data and above older data. The load falls
// back to the normal write path if no such level exists, if a snapshot taken meanwhile would see
// the entries appear, or if the change log is enabled.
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
  ~OpenBulkLoad();  // Deletes tables that were not installed.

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
  std::string key_;  // The last key added.
  bool has_key_ = false;
  std::vector<TableMeta> tables_;  // This object owns their files.
  bool has_ended_ = false;
};

}  // namespace firn::internal
