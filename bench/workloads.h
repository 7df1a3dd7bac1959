// SPDX-License-Identifier: Apache-2.0
//
// The rows of the engine benchmark. The rows of a family share a process and a database.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "engines.h"
#include "firn/options.h"
#include "keys.h"
#include "slowdown.h"

namespace firn::bench {

enum class Action : std::uint8_t {
  kPut,
  kPutSynced,
  kDelete,
  kGet,
  kGetMissing,
  kMultiGet,  // `each` keys.
  kSeek,      // Reads `each` entries with a new cursor, as db_bench does.
  kSeekKept,  // Reuses one cursor.
  kSeekBack,  // With a new cursor, `each` entries back.
  kScan,      // All entries in order.
  kScanBack,
  kCompact,  // A full manual compaction, counted as one operation per entry.
  kMix,
  kSustain,  // This and the following actions are scenarios: see runner.cc.
  kQueue,
  kLongCursor,
  kDeleteMost,
  kReopenKilled,
  kReopenClosed,
};

// Percentages.
struct Mix {
  unsigned read = 0;
  unsigned update = 0;
  unsigned insert = 0;
  unsigned scan = 0;  // 1 to `each` entries.
  unsigned read_modify_write = 0;
};

enum class Settling : std::uint8_t {
  kNoWait,      // Leaves pending background work to the next row.
  kSettledRow,  // Waits for it, and adds a "… settled" row that includes the wait.
  kWait,        // Reports a single row that includes the wait.
  kSetup,       // Waits but reports no row; used for setup.
};

struct Workload {
  std::string_view name;
  Action action = Action::kGet;
  KeyOrder order = KeyOrder::kUniform;
  double share = 1;  // Operations, as a fraction of --reads (reads, mixes) or of the entries.
  unsigned each = 1;
  Mix mix{};
  Settling settling = Settling::kNoWait;
  bool fresh = false;           // In a new database.
  bool with_writer = false;     // A background thread overwrites at 2 MB/s.
  bool on_busy_core = false;    // All writers share one core with a process that only computes.
  std::size_t value_bytes = 0;  // 0 uses the data set's size.
};

struct Job;

struct SetSize {
  std::uint64_t entries;  // At --scale 1.
  EntryFormat format;
};

inline constexpr unsigned kOneThread[] = {1};

struct Family {
  std::string_view name;
  std::span<const Workload> workloads{};
  // Value size; 0 uses the data set's. `entries_share` scales the number of entries.
  std::size_t value_bytes = 0;
  double entries_share = 1;
  bool scattered = false;
  bool larger_than_memory = false;  // Runs under a memory limit, and only on request.
  int turns = 1;                    // Runs per engine and repeat; each is one sample.

  // A family of families.h has these instead of workloads, and ignores --set.
  void (*run)(const Job&) = nullptr;
  std::span<const SetSize> sets{};
  Compression compression = Compression::kLz4;
  std::span<const unsigned> threads{};  // Replaces --threads.
  std::optional<Tuning> tuning{};       // Makes it a whole-machine family.
  Slowdown slowdown = Slowdown::kNone;

  bool has_own_sets() const { return run != nullptr; }
  bool is_whole_machine() const { return tuning.has_value(); }
  bool has_default_options() const { return has_own_sets() && !is_whole_machine(); }
};

using enum Action;
using enum KeyOrder;
using enum Settling;

constexpr bool IsReadOnly(Action action) { return action >= kGet && action <= kScanBack; }
constexpr Workload Fill(std::string_view name, KeyOrder order, Settling settling) {
  return {.name = name, .action = kPut, .order = order, .settling = settling, .fresh = true};
}
constexpr Workload Write(std::string_view name, Action action, KeyOrder order, double share) {
  return {.name = name, .action = action, .order = order, .share = share, .settling = kSettledRow};
}

// A separate family, so that the engines alternate faster than the disk's speed drifts.
inline constexpr Workload kSyncRows[] = {
    {.name = "fillsync", .action = kPutSynced, .fresh = true},
    {.name = "fillsync on a busy core", .action = kPutSynced, .fresh = true, .on_busy_core = true},
};

// Modeled on LevelDB's db_bench, but fillrandom writes each key exactly once, so every read hits.
inline constexpr Workload kClassicRows[] = {
    Fill("fillseq", kSequential, kSettledRow),
    {.name = "fill100K",
     .action = kPut,
     .order = kSequential,
     .share = 0.001,
     .settling = kSettledRow,
     .fresh = true,
     .value_bytes = 100'000},
    Fill("fillrandom", kShuffled, kSettledRow),
    Write("overwrite", kPut, kUniform, 1),
    {.name = "readrandom", .action = kGet},
    {.name = "readmissing", .action = kGetMissing},
    {.name = "readhot", .action = kGet, .order = kHot},
    {.name = "seekrandom", .action = kSeek, .share = 0.5},
    {.name = "seekrandom kept cursor", .action = kSeekKept, .share = 0.5},
    {.name = "seekrandom+10", .action = kSeek, .share = 0.3, .each = 11},
    {.name = "seekrandom+100", .action = kSeek, .share = 0.1, .each = 101},
    {.name = "readseq", .action = kScan},
    {.name = "readreverse", .action = kScanBack},
    {.name = "compact", .action = kCompact},
    {.name = "readrandom compacted", .action = kGet},
    {.name = "readmissing compacted", .action = kGetMissing},
    {.name = "seekrandom compacted", .action = kSeek, .share = 0.5},
    {.name = "seekrandom+10 compacted", .action = kSeek, .share = 0.3, .each = 11},
    {.name = "readseq compacted", .action = kScan},
    {.name = "readreverse compacted", .action = kScanBack},
    Write("deleterandom", kDelete, kUniform, 0.5),
    Write("deleteseq", kDelete, kSequential, 1),
};

// Modeled on RocksDB's benchmark_compare.sh. The "as left" rows run with a compaction backlog.
inline constexpr Workload kRocksRows[] = {
    Fill("load", kShuffled, kSetup),
    {.name = "revrange", .action = kSeekBack, .share = 0.1, .each = 100},
    {.name = "fwdrange", .action = kSeek, .share = 0.1, .each = 100},
    {.name = "multireadrandom", .action = kMultiGet, .share = 0.1, .each = 10},
    {.name = "overwritesome", .action = kPut, .share = 0.1},
    {.name = "readrandom as left", .action = kGet},
    {.name = "seekrandom as left", .action = kSeek, .share = 0.5},
    {.name = "readwhilewriting", .action = kGet, .with_writer = true},
    {.name = "fwdrangewhilewriting",
     .action = kSeek,
     .share = 0.3,
     .each = 10,
     .with_writer = true},
    {.name = "overwriteandwait", .action = kPut, .share = 0.5, .settling = kWait},
};

// YCSB's core workloads, in the standard order. D and E grow the data set.
inline constexpr Workload kYcsbRows[] = {
    Fill("load", kSequential, kSettledRow),
    {.name = "A", .action = kMix, .order = kZipfian, .mix = {.read = 50, .update = 50}},
    {.name = "B", .action = kMix, .order = kZipfian, .mix = {.read = 95, .update = 5}},
    {.name = "C", .action = kGet, .order = kZipfian},
    {.name = "F", .action = kMix, .order = kZipfian, .mix = {.read = 50, .read_modify_write = 50}},
    {.name = "D", .action = kMix, .order = kLatest, .mix = {.read = 95, .insert = 5}},
    {.name = "E",
     .action = kMix,
     .order = kZipfian,
     .share = 0.2,
     .each = 100,
     .mix = {.insert = 5, .scan = 95}},
};

inline constexpr Workload kDailyRows[] = {
    Fill("load", kShuffled, kSetup),
    {.name = "sustained overwrite", .action = kSustain},
    {.name = "long cursor under writes", .action = kLongCursor, .share = 0.5},
    {.name = "space after deleting 90 %", .action = kDeleteMost, .share = 0.9},
    {.name = "queue", .action = kQueue, .share = 0.004, .fresh = true},
};

inline constexpr Workload kOpenRows[] = {
    {.name = "open after kill -9", .action = kReopenKilled},
    {.name = "open after close", .action = kReopenClosed},
};

inline constexpr Workload kLargeRows[] = {
    Fill("fillrandom", kShuffled, kSettledRow),
    {.name = "readrandom", .action = kGet, .share = 0.1},
    {.name = "readrandom zipfian", .action = kGet, .order = kZipfian, .share = 0.2},
    {.name = "readmissing", .action = kGetMissing, .share = 0.2},
    {.name = "fwdrange", .action = kSeek, .share = 0.02, .each = 100},
    Write("overwrite zipfian", kPut, kZipfian, 0.1),
    Write("overwrite", kPut, kUniform, 0.1),
    Write("overwrite half", kPut, kUniform, 0.5),
};

inline constexpr Family kEqualSettingsFamilies[] = {
    {.name = "sync", .workloads = kSyncRows, .turns = 5},
    {.name = "classic", .workloads = kClassicRows},
    {.name = "rocksdb", .workloads = kRocksRows},
    {.name = "ycsb", .workloads = kYcsbRows, .value_bytes = 100, .scattered = true},
    {.name = "ycsb-1k",
     .workloads = kYcsbRows,
     .value_bytes = 1000,
     .entries_share = 0.2,
     .scattered = true},
    {.name = "daily", .workloads = kDailyRows},
    {.name = "open", .workloads = kOpenRows},
    {.name = "large", .workloads = kLargeRows, .larger_than_memory = true},
};

}  // namespace firn::bench
