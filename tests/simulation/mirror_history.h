// SPDX-License-Identifier: Apache-2.0
// What the users of mirrors have read, and its check. Such a read does not reveal its revision. So
// the check places it at the earliest state of the serial order that explains it and that is new
// enough. No other place would leave later reads more choice.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "simulation/transaction_history.h"

namespace firn::simulation {

// A history adds this to the revisions of a restored cluster, so that they follow the earlier ones.
inline constexpr std::uint64_t kRevisionsPerRestore = std::uint64_t{1} << 60;

// All reads of one call, snapshot or transaction, unless they were committed with a write.
struct MirrorRead {
  // All but the first must be strictly serializable.
  enum class Kind : std::uint8_t { kPlain, kSnapshot, kReadOnlyTransact, kFailedTransact };

  Kind kind = Kind::kPlain;
  std::size_t handle = 0;
  std::uint64_t began = 0;  // Both are ticks of the history.
  std::uint64_t ended = 0;
  UnixTime start{0};  // Both are true times.
  UnixTime end{0};
  bool is_punctual = false;  // See TransactionRecord.
  std::vector<SeenSpan> reads{};
  std::optional<std::uint64_t> count{};  // Replaces the rows of its only span.
};

struct OwnWrite {
  std::size_t handle = 0;
  std::uint64_t ended = 0;     // The tick at which the call returned. 0 until then.
  std::uint64_t revision = 0;  // 0 unless it was applied.
};

struct MirrorHistory {
  std::vector<std::chrono::milliseconds> lags;  // By handle.
  std::vector<MirrorRead> reads;
  std::vector<OwnWrite> writes;
  std::uint64_t ticks = 0;  // They order the events of one step.
};

// Runs CheckTransactions too. Returns the first violation, or an empty text.
std::string CheckWithMirrors(const TransactionHistory& transactions, const MirrorHistory& mirrors);
// For ExportTransactions. The records have no revisions, so call it after the check.
void AddStrictReads(const MirrorHistory& mirrors, TransactionHistory& transactions);

}  // namespace firn::simulation
