// SPDX-License-Identifier: Apache-2.0
//
// Each option has a unit, a working default and advice on when to change it. Database::Open
// rejects invalid or contradictory values with an error that names the option. Only memory sizes
// are adjusted silently: the budget is raised to four memtables, and with shared resources a
// memtable shrinks to a quarter of the database's share.
//
// The layouts of these structs are fixed. Further options are set through firn/open_options.h.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "firn/event.h"
#include "firn/language.h"

#pragma GCC visibility push(default)
namespace firn {

class Resources;
class Snapshot;

// The failures that an acknowledged write survives.
enum class Durability : std::uint8_t {
  kProcess,  // Process crashes, including kill -9. Power loss may lose the last sync_interval.
  kDisk,     // Power loss too. Also makes all earlier writes durable.
};

// How the write-ahead log (WAL) is written.
enum class WalAppend : std::uint8_t {
  kAuto,    // kMapped where the file system is known to be safe for it (ext4, tmpfs), else kWrite.
  kWrite,   // One system call for each group of writes. Safe on every file system.
  kMapped,  // Memory-mapped: small unsynced writes need no system call. On XFS, a full disk
            // can kill the process if the log has been copied with cp.
};

// The codec for data blocks and large values.
//
// With kDense, long scans of small records that are not cached are slower than with kLz4. With
// kDense and kZstd, different kinds of values in one file compress less well, so give each kind its
// own keyspace. Each table of phrases uses at most 1 MiB, and Firn learns no new ones once they
// take an eighth of the memory budget. So raise a small budget if you have many kinds of values.
enum class Compression : std::uint8_t {
  kNone,  // Fastest reads when everything is cached and values do not compress.
  kLz4,   // Nearly free to read; a third to a half smaller on text. The least CPU for compactions.
  kZstd,  // Smallest, with trained dictionaries. Reads that miss the cache are several times
          // slower.
  // Learns the phrases that values share. Nearly as small as kZstd, and the cache holds several
  // times as much. New data starts as kLz4, and is converted in the background.
  kDense,
};

// Computes the new value for Database::Merge from the existing value, if any, and an operand. It
// may be called from any thread, and more than once per operand, so it must be a pure function. It
// must not call the database.
using MergeFunction = std::function<std::string(
    std::string_view key, std::optional<std::string_view> value, std::string_view operand)>;

// The merge function of one keyspace.
struct MergeOperator {
  // Computes the new value from the existing value and an operand.
  MergeFunction merge{};

  // Set this if operands and values have the same format, and merging two operands first gives the
  // same result as applying them in turn (sums, maxima, unions, concatenation). `merge` is then
  // also called with an older operand in place of the value, and operands are folded in pairs.
  bool associative = false;
};

// Merge operators by keyspace name; the empty name is the database itself. Callbacks::merge serves
// the keyspaces that are not listed.
using MergeOperators = std::map<std::string, MergeOperator, std::less<>>;

// The decision of an EntryFilter.
struct FilterVerdict {
  // Whether the compaction keeps the entry, deletes it, or replaces its value.
  enum class Action : std::uint8_t { kKeep, kDelete, kReplace };
  Action action = Action::kKeep;
  std::string value{};  // The replacement value. Ignored if larger than 64 MiB.
};

// A compaction filter, which lets the application drop obsolete data without a write. Called for
// every value that a compaction keeps, after its merge operands are applied, unless the value is
// newer than an open snapshot. The result is also visible to snapshots and to later Add and Merge
// operands. Runs on background threads, or on the caller of a manual compaction, and must not call
// the database. The compactions of Open and Close leave it to a later one. `keyspace` is empty for
// the database itself. If disk space is short, a background compaction may ignore the replacement
// of a value in a blob file.
using EntryFilter = std::function<FilterVerdict(std::string_view keyspace, std::string_view key,
                                                std::string_view value)>;

// Application callbacks. They must not call the database.
struct Callbacks {
  // The merge function of all keyspaces that have no MergeOperator of their own.
  MergeFunction merge{};
  // The compaction filter. With one, tables are rewritten at least every 30 days.
  EntryFilter filter{};
  // Receives each event, synchronously on the thread where the event occurred.
  std::function<void(const Event& event)> event{};
};

// The options with which a database is opened.
struct Options {
  // Create the database if it does not exist. Turn off if a missing database means a wrong path.
  bool create_if_missing = true;

  // Fail if the database already exists. Turn on to guarantee an empty database.
  bool error_if_exists = false;

  // Keep the whole database in memory until its last handle is destroyed, for caches and tests. The
  // directory then serves only as a name, and the WAL options are ignored. No write survives the
  // process.
  bool in_memory = false;

  // Open without locking, background work or any file changes, to inspect a copy or a checkpoint.
  // Fails with kBusy while a writer has the database open; use a Reader instead. A writer may open
  // the database later, but this handle never sees its changes. That writer affects reads only if
  // it deletes a table that could not be kept open (beyond 1,024 tables, or half the descriptor
  // limit); those reads return kBusy.
  //
  // A corrupt database still serves its intact data: reads that need a corrupt or missing table
  // return kCorruption. But if the WAL has lost synced writes, the open returns kCorruption,
  // because any key may be outdated. `firn repair` then salvages the rest.
  bool read_only = false;

  // Total memory for memtables, cached blocks, filters, indexes and range tombstones. Usage may
  // briefly exceed it by a quarter, and by more while iterators keep flushed memtables alive; see
  // Statistics::memtable_bytes. Raise this first when reads miss the cache.
  //
  // A write that is much larger than a memtable can exceed the budget, because Firn never splits a
  // write. An archive holds up to three copies of a write within the budget, so with an archive
  // choose at least 16 times your largest write.
  std::size_t memory_budget_bytes = std::size_t{256} << 20;

  // Size at which a memtable is frozen and flushed. Raise it to reduce write amplification; lower
  // it for many small databases. A budget smaller than four memtables is raised to four memtables.
  std::size_t memtable_bytes = std::size_t{64} << 20;

  // What a write survives once it returns, unless WriteOptions overrides it. With kDisk, a lone
  // write waits for the disk, and batches and concurrent writes share that wait. Use kProcess if a
  // power loss may undo the last sync_interval of writes. It has no effect without a WAL.
  Durability durability = Durability::kDisk;

  // Maximum delay before a kProcess write is synced in the background; 0 leaves syncing to the
  // operating system. Raise it to reduce the load on a slow disk.
  std::chrono::milliseconds sync_interval{100};

  // Keep a write-ahead log. Turn off only if another log, such as a replica's, can replay unflushed
  // writes. Writes then become durable only on Flush, on Close or when a memtable fills up. Only
  // flushed writes survive a crash.
  bool wal = true;

  // How the WAL is written. Use kWrite on storage that can shrink under the file.
  WalAppend wal_append = WalAppend::kAuto;

  // Codec for data blocks and large values. A block that shrinks by less than an eighth is stored
  // uncompressed. The codec can change at any open. Existing files keep their form while the disk
  // lacks room for a larger result.
  Compression compression = Compression::kDense;

  // Approximate uncompressed size of a data block, 1 KiB to 1 MiB. Raise it for scans and better
  // compression; lower it for point reads from a slow disk. A value larger than half a block is
  // stored in a blob file, which compactions do not rewrite. With kDense and kZstd, compactions
  // make blocks larger if they compress well, and keep values of up to two blocks in them.
  std::size_t block_bytes = 8 << 10;

  // Bloom filter bits per key, 0 (no filter) to 32. At 10, the false positive rate is about 1% per
  // table checked; each false positive costs a block read.
  unsigned bloom_bits_per_key = 10;

  // Target size of compaction output tables, 4 KiB to 1 GiB. Lower it for shorter compactions.
  std::size_t table_bytes = std::size_t{64} << 20;

  // Number of level 0 tables that triggers a compaction: into level 1, or with each other if they
  // are small. Lower it when point reads of recent data dominate; raise it when writes do.
  unsigned level0_tables_max = 12;

  // The most threads that compact and compress at once, up to 1,024; 0 means one for each CPU that
  // the process may use, and at least two. They start when there is work, and flushes have one of
  // their own. Lower it to leave CPUs to other work; raise it for a disk that needs many requests
  // in flight. With `resources`, their threads are used instead.
  unsigned background_threads = 0;

  // Size of level 0 that triggers a compaction into level 1. 0 means the larger of 80 MiB and eight
  // memtables.
  std::uint64_t level0_bytes_max = 0;

  // Size above which level 1 is compacted; 0 means twice the level 0 limit. Raise it to keep more
  // data in one sorted run. Lower it to write less, because all of level 1 is rewritten each time
  // level 0 fills up. If set, level sizes are fixed instead of following the data.
  std::uint64_t level1_bytes_max = 0;

  // Largest size ratio between adjacent deeper levels, 2 to 100. Lower it to read less existing
  // data per compaction, at the cost of more levels.
  unsigned level_ratio = 10;

  // Run compactions automatically in the background. Turn off for bulk loads that end in
  // CompactRange, and in tests.
  bool auto_compaction = true;

  // Compact before a level is full if that frees space or speeds up reads: at rest, which a trickle
  // of writes does not end, and with a bounded share of the bandwidth under load. Turn off to
  // minimize disk writes. Data can then stay in its larger, quick compression until CompactRange
  // runs.
  bool compact_when_idle = true;

  // Rate limit for compaction writes, to leave disk bandwidth for other work; 0 means unlimited.
  // Writes stall if compaction cannot keep up at this rate. Open and Close are not limited.
  std::uint64_t background_bytes_per_second = 0;

  // How long to retain changes for ChangesSince (firn/change_stream.h); 0 disables retention.
  // Retained changes take as much additional space as the writes themselves.
  // Designated initializers use the field; other code can use change_retention().
  std::chrono::seconds keep_changes_for{0};
  std::chrono::seconds& change_retention() { return keep_changes_for; }
  std::chrono::seconds change_retention() const { return keep_changes_for; }

  // Memory and threads shared with other databases (firn/resources.h). If null, nothing is shared.
  std::shared_ptr<Resources> resources{};

  // Once merge operands have been written, every later Open needs the merge function too.
  Callbacks callbacks{};
};

// The options of a keyspace, which are stored with it. Opening the keyspace with different values
// updates them.
struct KeyspaceOptions {
  // Overrides Options::compression. After a change from kLz4 to kDense, existing data may stay in
  // LZ4 until the database is reopened or the node restarts.
  std::optional<Compression> compression{};

  // Default time to live (TTL) of values, unless the write overrides it. 0 disables expiry for
  // later writes.
  std::optional<std::chrono::milliseconds> expire_after{};
};

// Options that can be changed while the database is open. Unset fields keep their current value.
struct ChangedOptions {
  std::optional<std::size_t> memory_budget_bytes{};
  std::optional<std::size_t> memtable_bytes{};
  std::optional<Durability> durability{};
  std::optional<bool> auto_compaction{};
  std::optional<bool> compact_when_idle{};
  std::optional<std::uint64_t> background_bytes_per_second{};
};
// The preferred name of ChangedOptions. The struct keeps its own name, which is part of exported
// symbols.
using MutableOptions = ChangedOptions;

// The background scrub, which Database::SetScrub starts. It rereads every byte of the tables, the
// manifest and SUPER from the disk, so that damage is found before a read needs the data.
struct ScrubOptions {
  // Read rate; 0 stops the scrub. The default reads 84 GiB a day. Raise it for a larger database.
  std::uint64_t bytes_per_second = std::uint64_t{1} << 20;

  // Time from the end of one pass to the start of the next, up to ten years. Lower it to find
  // damage sooner.
  std::chrono::milliseconds pause{86'400'000};
};

// As the lifetime of a write, makes its value permanent, even in a keyspace that has a lifetime.
inline constexpr std::chrono::milliseconds kNeverExpires = std::chrono::milliseconds::max();

// Options for one write, batch or commit.
struct WriteOptions {
  // Overrides Options::durability for this write.
  std::optional<Durability> durability{};

  // Time to live (TTL) of the value, or kNeverExpires. It is elapsed time, which no step of the
  // system clock shortens. A later put without one clears it. Add, Increment, Append and Merge
  // apply it only when they create the value; an existing value keeps its expiry. Commit applies it
  // to all of the transaction's writes. Deletes ignore it. Write rejects it, because a batch sets
  // the expiry per put. Compactions free the space of expired keys.
  std::optional<std::chrono::milliseconds> expire_after{};

  // Index of this write in the external log that replaces the WAL. Requires Options::wal to be off,
  // and must not decrease. Database::AppliedIndex returns the largest flushed index.
  std::optional<std::uint64_t> applied_index{};
};

// Options for reading single keys.
struct ReadOptions {
  // Read as of this snapshot, which must belong to the same database. Null reads the latest state.
  const Snapshot* snapshot = nullptr;

  // Cache the blocks that this read fetches. Turn off for one-off reads.
  bool fill_cache = true;
};

// A range of keys, and how to read it.
struct ScanOptions {
  // Inclusive lower bound. If empty, the scan starts at the first key.
  std::string lower{};

  // Exclusive upper bound. If unset, the scan runs through the last key.
  std::optional<std::string> upper{};

  // Restricts the scan to keys with this prefix. Any bound must then start with it.
  std::string prefix{};

  // Makes a ScanRange iterate from the last key to the first.
  bool reverse = false;

  // Scan as of this snapshot, which must belong to the same database. Null scans the latest state.
  const Snapshot* snapshot = nullptr;
  // Cache the blocks that this scan fetches. Turn off for one-off scans.
  bool fill_cache = true;
};

}  // namespace firn
#pragma GCC visibility pop
