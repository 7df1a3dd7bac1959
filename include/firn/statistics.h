// SPDX-License-Identifier: Apache-2.0
//
// Plain structs that describe the engine's activity and contents. Counters start at zero when the
// database is opened and are updated where the work happens.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "firn/language.h"
#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

// Describes a table: an immutable file of sorted keys.
struct TableInfo {
  std::string name{};  // "L0_001.sst": a file in the database directory.
  std::uint64_t size_bytes = 0;
  std::uint64_t entries = 0;  // Includes old versions and tombstones.
  std::string min_key{};
  std::string max_key{};
};

// Describes one level of the LSM tree, as Database::Levels returns it.
struct LevelInfo {
  int level = 0;
  std::vector<TableInfo> tables{};  // Level 0 newest first, others in key order.
  std::uint64_t total_bytes = 0;    // Includes the values in blob files that the tables reference.
  std::uint64_t max_bytes = 0;      // The size above which the level is compacted.
  bool sorted = false;              // Whether at most one table can hold a key. False for level 0.
};

// Describes a blob file. Values larger than half a block are stored in blob files, and tables hold
// references to them.
struct BlobFileInfo {
  std::string name{};  // "B0_002_002.blob": a file in the database directory.
  std::uint64_t size_bytes = 0;
  std::uint64_t garbage_bytes = 0;  // An estimate of the part that no table references.
};

// The approximate size of a range of keys, as Database::Estimate returns it.
struct RangeEstimate {
  std::uint64_t bytes = 0;    // In tables and memtables.
  std::uint64_t entries = 0;  // Includes old versions and tombstones.
};

// The place and size of the backup that Database::Backup has created.
struct BackupInfo {
  std::string directory{};          // A database that can be opened, or restored elsewhere.
  std::uint64_t tables = 0;         // Total number of tables in the backup.
  std::uint64_t tables_shared = 0;  // Tables shared with the previous backup.
  std::uint64_t bytes_copied = 0;
};

// The work that a manual compaction has done. All fields are zero if there was nothing to compact.
struct CompactionResult {
  std::uint64_t tables_merged = 0;
  std::uint64_t tables_written = 0;
  std::uint64_t tables_moved = 0;  // Moved down without being rewritten.
  std::uint64_t entries_dropped = 0;
  std::uint64_t bytes_read = 0;
  std::uint64_t bytes_written = 0;
};

// The table that a Flush wrote.
struct FlushResult {
  TableInfo table{};
  std::uint64_t filter_bits = 0;
};

// The progress of the background scrub, as Database::GetScrubStatus returns it.
struct ScrubStatus {
  std::uint64_t passes = 0;  // Completed passes.
  std::uint64_t bytes_read = 0;
  // The first known damage, found by the scrub or by any other reader. It names the file.
  std::optional<Error> damage{};
};

// The state of the mirror that a cluster's URL asks for, as Database::GetMirrorStatus returns it.
struct MirrorStatus {
  // Reads run in this process only in kCurrent. Otherwise they go to the cluster.
  enum class State : std::uint8_t {
    kCopying,  // It copies the keys.
    kCurrent,  // It is within its lag.
    kBehind,   // It has a copy, which the cluster has not confirmed within the lag.
    kStopped,  // It has no copy, and `error` says why. It tries again by itself.
  };

  State state = State::kCopying;
  std::uint64_t sequence = 0;  // The cluster's revision that the copy has reached.
  // The copy has every write that was acknowledged at least this long ago. 0 without a copy.
  std::chrono::nanoseconds lag{0};
  std::uint64_t memory_bytes = 0;
  // A get, a multi-get, a count and a page of a scan are one read each.
  std::uint64_t local_reads = 0;
  std::uint64_t remote_reads = 0;  // Includes the reads outside the mirror.
  std::uint64_t copies = 0;        // How often it has copied all keys.
  std::optional<Error> error{};    // The last failure, unless the mirror is current.
};

// Returns "copying", "current", "behind" or "stopped".
std::string_view Name(MirrorStatus::State state);

// The engine's counters, as Database::GetStatistics returns them. They start at zero when the
// database is opened.
struct Statistics {
  // Writes.
  std::uint64_t writes = 0;      // Batches and single operations acknowledged.
  std::uint64_t user_bytes = 0;  // Key and value bytes in those writes.
  std::uint64_t wal_bytes = 0;   // Bytes appended to the log.
  std::uint64_t wal_syncs = 0;   // Syncs of the log.
  // Memory now used by memtables or reserved for the next ones, and by flushed range tombstones.
  // Includes what open iterators and pinned values keep alive, which can exceed the budget.
  std::uint64_t memtable_bytes = 0;

  std::uint64_t write_delays = 0;               // Writes that were throttled or stalled.
  std::chrono::nanoseconds delay_memtables{0};  // Total stall time waiting for flushes.
  std::chrono::nanoseconds delay_level0{0};     // Total stall time waiting for level 0.
  std::chrono::nanoseconds delay_debt{0};       // Total stall time waiting for deeper levels.

  // Background.
  std::uint64_t flushes = 0;
  std::uint64_t flush_bytes_written = 0;
  std::uint64_t compactions = 0;
  std::uint64_t compactions_pending = 0;
  std::uint64_t compaction_bytes_read = 0;
  std::uint64_t compaction_bytes_written = 0;
  std::uint64_t compaction_entries_dropped = 0;

  // Reads.
  std::uint64_t gets = 0;
  std::uint64_t gets_found = 0;
  std::uint64_t memtable_hits = 0;
  std::uint64_t filter_checks = 0;
  std::uint64_t filter_useful = 0;           // The filter ruled out a table.
  std::uint64_t filter_false_positives = 0;  // The filter matched, but the key was absent.
  std::uint64_t blocks_consulted = 0;        // Data blocks searched by point reads.
  std::uint64_t cache_hits = 0;
  std::uint64_t cache_misses = 0;
  std::uint64_t cache_bytes = 0;  // Current usage.
  std::uint64_t table_bytes_read = 0;

  // Tables that need attention.
  std::uint64_t damaged_tables = 0;    // Known to be damaged. Verify names the first one.
  std::uint64_t tables_to_delete = 0;  // Obsolete tables that could not be deleted yet.

  // Bytes written to tables per byte of user data; 0 before the first write.
  double WriteAmplification() const;
  // Data blocks searched per point read; 0 before the first read.
  double ReadAmplification() const;
};

// Formats one "name: value" line per counter, in declaration order.
std::string Describe(const Statistics& statistics);

}  // namespace firn
#pragma GCC visibility pop
