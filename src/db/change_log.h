// SPDX-License-Identifier: Apache-2.0
//
// The change log (Options::keep_changes_for). Each batch has an expiring row in an unnamed
// keyspace. The row's key is the batch's first sequence, and its own sequence is the batch's last.
// A large batch is split into rows between operations. Rows enter the memtable with their batch,
// also on replay, so the WAL stores nothing twice.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "db/engine.h"
#include "db/format/expiry.h"
#include "firn/change_stream.h"
#include "memtable/memtable.h"
#include "wal/operations.h"

namespace firn {

inline constexpr std::uint32_t kChangesNumber = 0xFFFFFFF0;  // The keyspace number.

// A batch's operations and their sequence range.
struct WrittenBatch {
  SequenceNumber first;
  SequenceNumber last;
  std::string_view operations;
};

// Call after inserting the operations themselves.
void InsertChange(Memtable& memtable, const WrittenBatch& batch, UnixTime now,
                  std::chrono::seconds retention);

// After a restore or a power loss, followers may have seen writes after `last` that are lost. Skips
// all sequences that those could have had (docs/invariants.md I-E22), and returns the last one.
SequenceNumber SkipLostSequences(Memtable& memtable, SequenceNumber last, UnixTime now);

namespace internal {

// Implements firn::ChangeStream.
class ChangeReader {
 public:
  ChangeReader(std::shared_ptr<Engine> engine, SequenceNumber seen)
      : engine_(std::move(engine)), seen_(seen), is_ahead_(seen > engine_->LatestSequence()) {}

  Result<std::optional<Change>> Next();

 private:
  // Loads the row with the operation after `seen_`. Returns false if there is none yet.
  [[gnu::visibility("hidden")]] Result<bool> TakeRow();
  [[gnu::visibility("hidden")]] Result<bool> SkipHiddenOperations();
  [[gnu::visibility("hidden")]] bool IsHidden(const BatchOperation& operation) const;
  [[gnu::visibility("hidden")]] BatchEntry EntryFor(const BatchOperation& operation);

  const std::shared_ptr<Engine> engine_;
  SequenceNumber seen_;
  const bool is_ahead_;  // The follower saw writes that this database does not have.
  std::shared_ptr<const std::string> row_;
  std::string_view rest_;
  SequenceNumber batch_end_;
  // Backing storage for the last entry returned.
  std::shared_ptr<const std::string> entry_row_;
  std::string keyspace_;
};

}  // namespace internal
}  // namespace firn
