// SPDX-License-Identifier: Apache-2.0
// Detects replica divergence. Nodes exchange two checksums at fixed indexes: a frequent rolling
// checksum of all entries and their outcomes, and an occasional hash of all rows, which also
// catches corruption of data at rest. A node stops if a majority of voters disagrees with it. If no
// checksum has a majority, none can be trusted and all nodes stop.
//
// Runs on the driver's thread, except for the row scan, which runs on a lane.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "replica/node/driver_context.h"
#include "replica/node/lane_task.h"
#include "replica/state/state_machine.h"
#include "replica/types/lanes.h"

namespace firn {

struct ChecksumReport {
  enum class Kind : std::uint8_t { kHistory = 1, kRows = 2 };

  Kind kind = Kind::kHistory;
  LogIndex index;
  std::uint64_t sum = 0;

  friend bool operator==(const ChecksumReport&, const ChecksumReport&) = default;
};
std::string Encode(const ChecksumReport& sum);
// kCorruption.
Result<ChecksumReport> DecodeChecksumReport(std::string_view bytes);

// Opens a scan now and returns a function that hashes all keys, values and revisions on any thread.
// Revisions are included because conditional writes depend on them; compaction preserves them. Rows
// that `retention` forgets are skipped, since each node drops them at a different time. A snapshot
// alone would not protect rows that are forgotten later. Reads every table once without filling the
// cache. kCorruption, kIo.
std::function<Result<std::uint64_t>()> PrepareRowHash(const Engine& engine,
                                                      Retention retention = {});

// The entries between two row hashes of a store of this size: `shortest` times a power of two.
std::uint64_t RowHashInterval(std::uint64_t shortest, std::uint64_t store_bytes);

class ConsistencyChecker {
 public:
  explicit ConsistencyChecker(const DriverContext& context) : context_(context) {}

  // Whether the state right after this entry is compared.
  bool IsComparedAt(LogIndex index) const {
    return index.value % context_.config.history_checksum_interval == 0 ||
           index.value % context_.config.row_checksum_interval == 0;
  }
  // Call after applying an entry for which IsComparedAt holds, before the next one.
  void NoteApplied(const StateMachine& machine);
  void Receive(NodeId from, const ChecksumReport& sum);
  // Compares the checksums. On kCorruption this node must stop; the message lists each node's sum.
  Result<void> Turn(const Membership& membership);

 private:
  using Key = std::pair<LogIndex, ChecksumReport::Kind>;

  void Announce(const ChecksumReport& sum, const Membership& membership);
  Result<void> Compare(const Key& key, const std::map<NodeId, std::uint64_t>& sums,
                       const Membership& membership) const;

  const DriverContext& context_;
  std::map<Key, std::map<NodeId, std::uint64_t>> sums_;  // By node; recent indexes only.
  LogIndex hashing_;
  bool has_new_sums_ = false;
  LaneTask<Result<std::uint64_t>> hash_{context_, kWholeStoreLane};
};

}  // namespace firn
