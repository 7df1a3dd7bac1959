// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::Transaction. Writes go to a pending batch and to a private memtable on top of
// the View (db/view.h), so all reads and writes behave as in the database. Reads are recorded and
// validated at commit (db/read_set.h).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "db/database.h"
#include "db/engine.h"
#include "db/keyspaces.h"
#include "firn/database.h"
#include "firn/transaction.h"
#include "memtable/memtable.h"

namespace firn::internal {

class OpenTransaction {
 public:
  OpenTransaction(std::shared_ptr<Engine> engine, Keyspaces::Reference keyspace);

  // A keyspace of another database makes later calls fail.
  void SetKeyspace(const DatabaseHandle& keyspace);
  Result<std::optional<std::string>> Get(std::string_view key);
  Iterator NewIterator(const ScanOptions& options);
  // Adds the batch's operations to the current keyspace.
  void Write(const WriteBatch& batch);
  Result<void> Commit(const WriteOptions& options);

 private:
  [[gnu::visibility("hidden")]] std::shared_ptr<const View> ViewWithOwnWrites();

  const std::shared_ptr<Engine> engine_;
  const Snapshot snapshot_;
  Keyspaces::Reference keyspace_;

  std::string operations_;                       // With stored keys.
  std::vector<Keyspaces::Reference> keyspaces_;  // The keyspaces written to.
  std::shared_ptr<Memtable> own_writes_;         // Null before the first write.
  SequenceNumber last_own_ = kFirstOwnSequence;
  const std::shared_ptr<ReadSet> reads_ = std::make_shared<ReadSet>();
  Result<void> failure_;  // The first error.
  bool has_ended_ = false;
};

}  // namespace firn::internal
