// SPDX-License-Identifier: Apache-2.0
//
// Where a mirror keeps one copy of its keys. db/engine_mirror_store.h implements it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "db/read/read_mode.h"
#include "db/read/scan_bounds.h"
#include "db/remote/connection.h"
#include "firn/result.h"

namespace firn::remote {

// One state of a store. It lacks the keys that expire by the time of that state, and no others.
// Thread-safe.
class MirrorRows {
 public:
  struct Row {
    std::optional<std::string> value{};
    std::uint64_t expires_at_ms = 0;
  };
  // Returns false to end the scan. `written_in` is at most the version of the first state that had
  // the row, and above those of all earlier states.
  using Visitor = std::function<bool(const Entry& entry, std::uint64_t written_in)>;

  virtual ~MirrorRows() = default;
  // Grows with each write to the store.
  virtual std::uint64_t version() const = 0;
  virtual Result<Row> Get(std::string_view key, ReadMode mode) const = 0;
  virtual Result<void> Scan(const ScanBounds& bounds, bool is_reverse, ReadMode mode,
                            const Visitor& visit) const = 0;
};

class MirrorStore {
 public:
  virtual ~MirrorStore() = default;

  // These three never wait, and one thread at a time calls them.
  virtual void Add(const Mutation& mutation, std::uint64_t time_ms) = 0;
  virtual void EndCommit() = 0;
  // Writes the commits that have ended. The time must not go back.
  virtual Result<std::shared_ptr<const MirrorRows>> Publish(std::uint64_t time_ms) = 0;

  // The others are thread-safe.
  virtual bool has_room() const = 0;
  // May take long. Fails with kNoSpace if the keys do not fit the budget. Rows that are still held
  // keep overwritten and expired keys alive, so it calls `release_old_rows` before a compaction.
  virtual Result<void> MakeRoom(const std::function<void()>& release_old_rows) = 0;
  virtual std::uint64_t CountMemoryBytes() const = 0;
};

}  // namespace firn::remote
