// SPDX-License-Identifier: Apache-2.0
//
// The batch that the commands of one group build. The engine sees it only at the end, so commands
// read through it to see each other's writes. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "replica/state/change_blocks.h"
#include "replica/state/group_reader.h"
#include "replica/state/group_writes.h"
#include "replica/state/wall_time.h"
#include "replica/types/span.h"

namespace firn {

struct GroupBatch {
  std::uint64_t NextRevision() const { return first_revision + count; }
  std::uint64_t LastRevision() const { return first_revision + count - 1; }
  UnixTime wall_time() const { return WallTimeOf(time, wall_offset); }
  Outcome OutcomeOf(Outcome::Code code) const { return {.code = code, .revision = LastRevision()}; }

  // Appends an operation that later commands may read.
  void Write(const BatchOperation& operation);
  // The same for operations that are encoded and valid.
  void WriteEncoded(std::string_view encoded, std::uint64_t operation_count);
  // Indexes those operations on demand, so a group that reads nothing builds no index.
  const GroupWrites& IndexWrites();
  // Returns the live value, with its revision and expiry.
  Result<TracedRead> Read(std::string_view key, ReadMode mode = ReadMode::kValues);

  std::uint64_t first_revision = 0;
  std::uint64_t count = 0;  // Operations so far.
  std::string operations;
  UnixTime time{0};
  std::chrono::milliseconds uncertainty{0};  // See ClusterTime.
  UnixTime wall_offset{0};                   // See ReplicaState.
  std::optional<GroupReader> stored;
  ChangeBlockWriter recent_changes;
  // The rows that StateMachine caches, if the last command wrote them.
  std::optional<std::string_view> cluster_level_row;
  std::optional<std::string_view> origin_row;

 private:
  // Consecutive operations, as offsets into `operations`.
  struct Extent {
    std::size_t begin = 0;
    std::size_t end = 0;
    std::uint64_t first_revision = 0;
  };

  void NoteUnindexed(std::size_t begin);

  std::vector<Extent> unindexed_;
  GroupWrites index_;
  std::forward_list<std::string> copies_;  // `index_` points into these.
};

}  // namespace firn
