// SPDX-License-Identifier: Apache-2.0
//
// Declarative definitions of all workloads. A family is a sequence of workloads that share a
// process and its databases. Row names are defined only here.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "entries.h"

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
  kSweep,     // All entries in order.
  kSweepBack,
  kCompact,  // A full manual compaction, counted as one operation per entry.
  kMix,
  kSustain,  // This and the following actions are scenarios: see DailyRows in runner.cc.
  kQueue,
  kLongCursor,
  kThinOut,
  kReopenKilled,
  kReopenClosed,
};

// In per cent.
struct Mix {
  unsigned read = 0;
  unsigned update = 0;
  unsigned insert = 0;
  unsigned scan = 0;  // 1 to `each` entries.
  unsigned read_modify_write = 0;
};

enum class Operations : std::uint8_t {
  kOfEntries,  // A share of the entries of the set.
  kOfReads,    // A share of --reads.
  kOfSyncs,    // A share of --syncs.
};

enum class Settling : std::uint8_t {
  kLeaves,    // Leaves pending background work to the next row.
  kReports,   // Waits for it, and adds a "… settled" row that includes the wait.
  kIncludes,  // Reports a single row that includes the wait.
  kSilent,    // Waits but reports no row; used for setup.
};

struct Workload {
  std::string_view name;
  Action action = Action::kGet;
  KeyOrder order = KeyOrder::kUniform;
  Operations operations = Operations::kOfReads;
  double share = 1;
  unsigned each = 1;
  Mix mix{};
  Settling settling = Settling::kLeaves;
  bool fresh = false;           // In a new database.
  bool with_writer = false;     // A background thread overwrites at 2 MB/s.
  std::size_t value_bytes = 0;  // 0 uses the data set's size.
};

struct Family {
  std::string_view name;
  std::string_view what;
  std::span<const Workload> workloads;
  // Value size; 0 uses the data set's. `entries_share` scales the number of entries.
  std::size_t value_bytes = 0;
  double entries_share = 1;
  bool scattered = false;
  bool larger_than_memory = false;  // Runs under a memory limit, and only on request.
  int turns = 1;                    // Runs per engine and repeat; each is one sample.
};

std::span<const Workload> SyncWorkloads();
std::span<const Workload> ClassicWorkloads();  // LevelDB's.
std::span<const Workload> RocksWorkloads();    // RocksDB's.
std::span<const Workload> YcsbWorkloads();
std::span<const Workload> DailyWorkloads();  // Everyday scenarios.
std::span<const Workload> OpenWorkloads();   // Reopening, in a fresh process.
std::span<const Workload> LargeWorkloads();  // Larger than memory.

const std::vector<Family>& Families();

// Returns true if the action modifies the database. Such rows time every operation. Read-only rows
// measure latency in a second, shorter pass, because clock reads would distort their throughput.
bool IsWriting(Action action);

}  // namespace firn::bench
