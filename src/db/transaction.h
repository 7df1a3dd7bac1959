// SPDX-License-Identifier: Apache-2.0
//
// What stands behind firn::Transaction. Its writes are a batch to be, and besides a memtable of its
// own that lies above all others in the View that it reads: so every kind of read and write works
// as it does in the database (db/view.h). What it reads is noted, and looked at again when it
// commits (db/read_set.h).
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

  // One of another database fails what comes after it.
  void SetKeyspace(const DatabaseHandle& keyspace);
  Result<std::optional<std::string>> Get(std::string_view key);
  Iterator NewIterator(const ScanOptions& options);
  // Operations as a batch has them; their keys are of the keyspace.
  void Write(const WriteBatch& batch);
  Result<void> Commit(const WriteOptions& options);

 private:
  [[gnu::visibility("hidden")]] std::shared_ptr<const View> ViewWithOwnWrites();

  const std::shared_ptr<Engine> engine_;
  const Snapshot snapshot_;
  Keyspaces::Reference keyspace_;

  std::string operations_;                       // As they are stored.
  std::vector<Keyspaces::Reference> keyspaces_;  // That they are for.
  std::shared_ptr<Memtable> own_writes_;         // Null before the first.
  SequenceNumber last_own_ = kFirstOwnSequence;
  const std::shared_ptr<ReadSet> reads_ = std::make_shared<ReadSet>();
  Result<void> failure_;  // The first of a write.
  bool has_ended_ = false;
};

}  // namespace firn::internal
