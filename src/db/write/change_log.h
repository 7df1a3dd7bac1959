// SPDX-License-Identifier: Apache-2.0
//
// The change log (Options::keep_changes_for). Each batch has an expiring row in an unnamed
// keyspace. The row's key is the batch's first sequence, and its own sequence is the batch's last.
// A large batch is split into rows between operations. Rows enter the memtable with their batch,
// also on replay, so the WAL stores nothing twice. A large bulk load writes its rows to tables.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "format/expiry.h"
#include "format/keyspace_row.h"
#include "memtable/memtable.h"

namespace firn {

// Only a row with a single operation is larger.
inline constexpr std::size_t kChangeRowBytesSoft = std::size_t{1} << 20;

// Convert between a row's key and the sequence of its first operation.
std::string ChangeKey(SequenceNumber first);
SequenceNumber FirstSequenceIn(std::string_view key);

// Returns the value of a row, whose kind is kPutWithExpiry.
std::string ChangeValue(std::string_view operations, UnixTime now, std::chrono::seconds retention);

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
// all sequences that those could have had (docs/internals/invariants.md I-E22), and returns the
// last one.
SequenceNumber SkipLostSequences(Memtable& memtable, SequenceNumber last, UnixTime now);

}  // namespace firn
