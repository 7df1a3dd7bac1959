// SPDX-License-Identifier: Apache-2.0
//
// The changes that Options::keep_changes_for asks for: a row for each batch, in a keyspace of its
// own that no name leads to, with the sequence of its first operation as key and that of its last
// one as its own. A large batch has several rows, each of whole operations. They come into the
// memtable with their batch, on replay as well, so that the log holds nothing twice. They expire.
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

inline constexpr std::uint32_t kChangesNumber = 0xFFFFFFF0;  // As a keyspace.

// The operations of a batch and the sequences of the first and the last of them.
struct WrittenBatch {
  SequenceNumber first;
  SequenceNumber last;
  std::string_view operations;
};

// Comes behind the operations themselves.
void InsertChange(Memtable& memtable, const WrittenBatch& batch, UnixTime now,
                  std::chrono::seconds retention);

// After a restore or a power loss, followers may have seen writes after `last` that are lost. Skips
// all sequences that those could have had (docs/invariants.md I-E22), and returns the last one.
SequenceNumber SkipLostSequences(Memtable& memtable, SequenceNumber last, UnixTime now);

namespace internal {

// What stands behind firn::ChangeStream.
class ChangeReader {
 public:
  ChangeReader(std::shared_ptr<Engine> engine, SequenceNumber seen)
      : engine_(std::move(engine)), seen_(seen), is_ahead_(seen > engine_->LatestSequence()) {}

  Result<std::optional<Change>> Next();

 private:
  // Takes the row with the operation after `seen_`. False: there is none yet.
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
  // What the last entry points into.
  std::shared_ptr<const std::string> entry_row_;
  std::string keyspace_;
};

}  // namespace internal
}  // namespace firn
