// SPDX-License-Identifier: Apache-2.0
#include "replica/types/wide_commits.h"

#include "replica/types/database_commands.h"
#include "wal/operations.h"

namespace firn {
namespace {

// Half of an entry's revisions are reserved for session rows.
constexpr std::uint64_t kNarrowWriteOperationsMax = kGroupOperationsMax / 2;

// For session rows, and for all that a narrow commit grows.
constexpr std::uint64_t kOtherRowsBytes = std::uint64_t{8} << 20;
// The most that applying adds to an operation: a keyspace's prefix, and a time and a lifetime.
constexpr std::uint64_t kGrowthPerOperation = 40;

bool HasManyOperations(std::string_view operations) {
  std::uint64_t count = 0;
  while (count <= kNarrowWriteOperationsMax && !operations.empty() && DecodeOperation(operations)) {
    ++count;
  }
  return count > kNarrowWriteOperationsMax;
}

// A commit that declares too many mutations for a narrow group needs no counting.
std::uint64_t CountDatabaseOperations(const Command& command) {
  const std::uint64_t declared = command.kind == Command::Kind::kCommit
                                     ? SplitCheckedCommit(command.operations).mutations.count
                                     : 0;
  return declared > kGroupOperationsMax ? declared : EstimateWrites(command).operations;
}

}  // namespace

bool IsWideCommit(const Command& command) {
  // Every operation has at least two bytes, and a range delete at least one for each revision.
  if (command.operations.size() <= kGroupOperationsMax) [[likely]] {
    return false;
  }
  return IsDatabaseCommand(command)
             ? CountDatabaseOperations(command) > kGroupOperationsMax
             : command.kind == Command::Kind::kWrite && HasManyOperations(command.operations);
}

// The size of an etcd command is checked when it is applied. A write does not grow.
bool FitsEngineBatch(const Command& command) {
  const bool is_wide = IsWideCommit(command);
  if (!is_wide && !IsDatabaseCommand(command)) {
    return true;
  }
  const std::uint64_t growth = is_wide && IsDatabaseCommand(command)
                                   ? CountDatabaseOperations(command) * kGrowthPerOperation
                                   : 0;
  return command.operations.size() + growth + kOtherRowsBytes <= kBatchBytesMax;
}

bool IsWideGroup(std::string_view group) { return !group.empty() && group.front() % 2 == 0; }

}  // namespace firn
