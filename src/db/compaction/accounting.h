// SPDX-License-Identifier: Apache-2.0
//
// Estimates what compacting each table would gain. Every table stores a sample of its entries,
// weighted by space (sstable/table_sample.h), and one question finds all garbage: which sampled
// entries would a compaction drop? Expiry, range tombstones and released snapshots answer it in
// memory. What a table hides in older ones takes a bounded number of lookups, once.
// Keys with history are left to HistoryAccountant, which adds to the same accounts.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/strong_id.h"
#include "db/compaction/plan.h"
#include "db/version/live_snapshots.h"
#include "format/entry.h"
#include "format/expiry.h"
#include "sstable/table_sample.h"

namespace firn {

// Sizes are bytes on disk, separated values included. What a snapshot needs is not counted.
struct TableAccount {
  // In the table itself.
  double garbage = 0;
  double expired = 0;                // Part of the garbage.
  double tombstone_bytes = 0;        // Part of the garbage if the table is bottommost.
  double operand_bytes = 0;          // Merge operands, unless a rewrite has failed to fold them.
  std::size_t range_tombstones = 0;  // Those that stay in memory until it is rewritten.
  bool is_obsolete = false;          // Certainly holds nothing but garbage.
  bool is_aged = false;              // Due for the compaction filter, or for a first sample.
  // In older tables.
  bool is_bottommost = false;  // None overlaps it.
  double deleted = 0;
  double overwritten = 0;
  int depth = 0;                         // The deepest level with such data.
  std::vector<TableNumber> untouched{};  // Tables of the next level that it spans without a key.
  // Trimmed history, which none of the above includes.
  double history = 0;        // In the table itself.
  double history_below = 0;  // What it hides in older tables.
};
using Accounts = std::unordered_map<TableNumber, TableAccount>;

// What accounts depend on, besides the Version.
struct AccountingFacts {
  LiveSnapshots readers;
  UnixTime confirmed_now{0};  // For expiry.
  UnixTime wall_now{0};       // For age.
  // See HasOperandInRangeOf. If this is null, no expired table is dropped unread.
  std::function<bool(const TableMeta& table)> has_operand_in_range{};
};

// Not thread-safe.
class Accountant {
 public:
  // The point until which an account stays right.
  struct Horizon {
    UnixTime confirmed = UnixTime::max();
    UnixTime wall = UnixTime::max();
    SequenceNumber reader = kSequenceMax;
    // These must not change.
    SequenceNumber ranges_seen{};
    SequenceNumber history_since{};

    bool IsReached(const Version& version, const AccountingFacts& facts) const;
  };

  // Smaller tables are never reported as untouched. Without a filter, tables do not age.
  Accountant(std::uint64_t small_table_bytes, bool has_filter)
      : small_table_bytes_(small_table_bytes), has_filter_(has_filter) {}

  // Recomputes the accounts whose facts have changed. Reads from a few dozen tables at most; if
  // more remain, horizon() is already reached. A table that fails to read is estimated without it.
  Accounts Update(const Version& version, const AccountingFacts& facts);
  // Makes Update survey every table again, and forgets which operands have failed to fold.
  void ForgetTables() {
    records_.clear();
    folds_.clear();
  }
  const Horizon& horizon() const { return horizon_; }

  // Estimates the bytes in tables that writes which are not yet flushed delete or shrink.
  struct Freed {
    double bytes = 0;
    double bytes_max = 0;  // If the separated values among them did not compress.
    double of = 0;         // All bytes in tables.
  };
  Freed FreedBy(const Version& version, const std::function<Found(const Lookup&)>& find,
                SequenceNumber oldest_reader) const;
  // Calling Update or FreedBy this often takes less than a percent of a CPU.
  std::chrono::nanoseconds review_interval() const {
    return std::chrono::microseconds(50 * sampled_entries_);
  }

 private:
  struct Record {
    TableSample sample;
    int surveyed_in = -1;  // The level in which `below` was computed.
    TableAccount below{};
    TableAccount account{};
    Horizon horizon{.confirmed = UnixTime{0}};
    // When the table and all older ones that it overlaps will have expired. See AwaitFullExpiry.
    UnixTime droppable_at = UnixTime::max();
  };

  // The bottommost tables that are due to fold their operands, by largest sequence, entry count and
  // smallest key.
  using Folds = std::map<std::tuple<SequenceNumber, std::uint64_t, std::string>, TableNumber>;

  void AwaitFullExpiry(const Version& version, const AccountingFacts& facts, int level,
                       const TableFile& table, TableAccount& account);
  bool HasFailedToFold(const TableMeta& table, const Folds& before);
  void Survey(const Version& version, int level, const TableFile& table, Record& record) const;
  void Assess(const Version& version, const AccountingFacts& facts, const TableFile& table,
              Record& record) const;

  const std::uint64_t small_table_bytes_;
  const bool has_filter_;
  std::unordered_map<TableNumber, Record> records_;
  Folds folds_;
  Horizon horizon_;
  Retention retention_;  // As of the last Update.
  std::size_t sampled_entries_ = 0;
};

}  // namespace firn
