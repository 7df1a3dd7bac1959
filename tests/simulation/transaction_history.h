// SPDX-License-Identifier: Apache-2.0
// What the clients of transactions have seen, and its check: a replay on a model, in the order of
// the revisions, which must agree with real time.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "replica/types/database_commands.h"

namespace firn::simulation {

// A right clock is off by at most this.
inline constexpr std::chrono::milliseconds kClockSkewMax{50};
// The cluster's time may differ by this from the true time: clocks within 250 ms agree.
inline constexpr auto kTimeTolerance = kClockSkewMax + std::chrono::milliseconds(250);
inline constexpr UnixTime kNoExpiry = UnixTime::max();

using RowKey = std::pair<std::uint32_t, std::string>;  // With its keyspace.
struct SeenRow {
  std::string value{};
  std::uint64_t revision = 0;
  UnixTime expires = kNoExpiry;

  friend bool operator==(const SeenRow&, const SeenRow&) = default;
};
using SeenRows = std::map<RowKey, SeenRow>;
using KeyspaceNames = std::map<std::uint32_t, std::string_view>;  // By number.

bool SpanContains(const Span& span, const RowKey& key);
// An absent key has the empty value.
std::string ValueAfter(const Mutation& mutation, const std::string& before);

struct SeenSpan {
  Span span{};
  bool has_values = true;
  bool has_expiries = true;
  SeenRows rows{};
};

struct TransactionRecord {
  // At one revision, they happen in this order.
  enum class Kind : std::uint8_t {
    kCommit,
    kCreate,
    kDrop,
    kNoKeyspace,  // This and the next are refusals.
    kRefusedAdd,
    kSnapshot,
    kStaleSnapshot,  // Or one whose time is from its member's clock, and not from the log.
  };

  Kind kind = Kind::kCommit;
  UnixTime start{0};  // Both are true times.
  UnixTime end{0};
  // The members knew the time throughout. Otherwise keys may expire late, but never early.
  bool is_punctual = false;
  std::uint64_t revision = 0;
  UnixTime time{0};           // Only a snapshot reveals the cluster's time.
  KeyspaceNames keyspaces{};  // All that a snapshot has, or those that a command names.
  std::vector<SeenSpan> reads{};
  std::vector<Mutation> mutations{};  // With the lifetimes of their keyspaces filled in.
  std::vector<std::int64_t> sums{};
};

struct TransactionHistory {
  // Returns a copy that lasts as long as the history.
  std::string_view Intern(std::string text) { return *texts.insert(std::move(text)).first; }

  std::vector<TransactionRecord> records;
  std::set<std::string> texts;
};

struct TimeBounds {
  UnixTime earliest{0};
  UnixTime latest{0};
};

// The default is an absent key.
struct PossibleRow {
  // Each narrows the expiry, and returns false if the assumption cannot hold.
  bool AssumeLive(const TimeBounds& time) {
    return Narrow({time.earliest + UnixTime{1}, kNoExpiry});
  }
  bool AssumeGone(const TimeBounds& time) { return Narrow({UnixTime{0}, time.latest}); }
  bool Narrow(const TimeBounds& bounds) {
    expires = {std::max(expires.earliest, bounds.earliest),
               std::min(expires.latest, bounds.latest)};
    return expires.earliest <= expires.latest;
  }

  std::string value{};
  TimeBounds expires{};
};
using PossibleRows = std::map<RowKey, std::vector<PossibleRow>>;

// Returns the versions of a key in the read's span that the read may have met, narrowed by it.
std::vector<PossibleRow> VersionsThatExplain(const SeenSpan& read, const RowKey& key,
                                             const std::vector<PossibleRow>& versions,
                                             const TimeBounds& time);

// Gets the records in their serial order, each with the model's rows after it.
using ReplayObserver = std::function<void(const TransactionRecord&, const PossibleRows&)>;
// Returns the first violation, or an empty text.
std::string CheckTransactions(const TransactionHistory& history,
                              const ReplayObserver& on_replayed = {});
// Returns the history in the format of tests/serializability, which has no revisions.
std::string ExportTransactions(const TransactionHistory& history);

}  // namespace firn::simulation
