// SPDX-License-Identifier: Apache-2.0
//
// Firn's main API: an ordered key-value store in a directory or on a cluster.
//
//   firn::Result<firn::Database> database = firn::Database::Open("/var/lib/app");
//   if (!database) {
//     return database.error();  // Describe() returns the full message.
//   }
//   if (firn::Result<void> written = database->Put("user:1", "Alice"); !written) {
//     return written.error();  // For example kNoSpace, which is transient.
//   }
//   firn::ScanRange users = database->Scan({.prefix = "user:"});
//   for (auto [key, value] : users) { … }
//   return users.status();  // Distinguishes an error from the end of the range.
//
// Calling value() on a failed result aborts with the error message, which suits tests and tools.
//
// Keys (0 to 64 KiB) and values (0 to 64 MiB) are arbitrary bytes; keys are ordered bytewise. All
// member functions are thread-safe, except that moving or destroying the Database must not race
// with other calls on it. Iterators, snapshots and pinned values may outlive the Database. The
// directory stays locked until the last iterator and snapshot are destroyed.
//
// If a file write or sync fails, the database becomes read-only until reopened: later writes return
// kReadOnly, naming the original error. A full disk is recoverable: writes fail with kNoSpace and
// succeed again once space is available. On a nearly full disk only puts fail, so that deletes can
// still free space.
//
// A Durability::kDisk write becomes visible to readers once it is synced. If the sync fails, it
// stays invisible while the database remains open. Writes queued behind it wait for that sync.
//
// A forked child cannot use its parent's database: calls return kClosed and iterators stop moving.
// Nothing it does with the inherited handles affects the parent. It may open its own databases.
//
// A program that links libfirn_client (CMake: firn::client) may pass a URL such as
// "firn://db1,db2,db3" for the directory. docs/library/cluster.md lists what then differs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/bulk_load.h"
#include "firn/change_stream.h"
#include "firn/iterator.h"
#include "firn/limits.h"
#include "firn/options.h"
#include "firn/result.h"
#include "firn/statistics.h"
#include "firn/transaction.h"
#include "firn/write_batch.h"
#include "firn/write_outcome.h"

#pragma GCC visibility push(default)
namespace firn {

struct ArchiveOptions;
struct ArchiveStatus;

namespace internal {
class DatabaseHandle;
class SnapshotHandle;

// Owns one reference to the storage behind a value.
class Pin {
 public:
  using GiveBack = void (*)(const void* holder);

  Pin(const void* holder, GiveBack give_back) : holder_(holder), give_back_(give_back) {}
  Pin(Pin&& other) noexcept
      : holder_(std::exchange(other.holder_, nullptr)), give_back_(other.give_back_) {}
  Pin& operator=(Pin&& other) noexcept {
    std::swap(holder_, other.holder_);
    std::swap(give_back_, other.give_back_);
    return *this;
  }
  ~Pin() {
    if (holder_ != nullptr) {
      give_back_(holder_);
    }
  }

 private:
  const void* holder_;
  GiveBack give_back_;
};
}  // namespace internal

// A point-in-time view of a database. Reads through it see exactly the writes acknowledged before
// it was taken. Holding one keeps old versions from being compacted away. Cheap to copy; the
// snapshot is released when its last copy is destroyed.
class Snapshot {
 public:
  explicit Snapshot(std::shared_ptr<const internal::SnapshotHandle> handle);
  std::uint64_t sequence() const;
  // Fails if a cluster did not open the snapshot. Its reads then fail too, and its sequence is 0.
  Result<void> status() const;

  const internal::SnapshotHandle& handle() const { return *handle_; }

 private:
  std::shared_ptr<const internal::SnapshotHandle> handle_;
};

// A zero-copy value. It pins only the block or memtable that holds its bytes, and may outlive the
// Database. Release it promptly.
class PinnedValue {
 public:
  PinnedValue(std::string_view value, internal::Pin pin) : value_(value), pin_(std::move(pin)) {}
  std::string_view view() const { return value_; }

 private:
  std::string_view value_;
  internal::Pin pin_;
};

class Database {
 public:
  // Opens the database in `directory`. After a crash, blocks while replaying the WAL. A relative
  // path is resolved once, so later changes of the working directory have no effect. Errors:
  //   kInvalidArgument  names the invalid option
  //   kBusy             another handle or process has it open for writing (even with read_only)
  //   kCorruption       names the file and offset
  //   kIo               includes failure to start a thread
  //   kNotFound, kAlreadyExists, kNoSpace
  // These are shorthands for OpenOptions (firn/open_options.h), which takes every option.
  // The tags give programs that were compiled with fewer options the functions that expect those.
  [[gnu::abi_tag("v3")]] static Result<Database> Open(const std::string& directory,
                                                      const Options& options = {});
  // As above, with a merge operator per keyspace. The keyspaces need not exist yet.
  [[gnu::abi_tag("v3")]] static Result<Database> Open(const std::string& directory,
                                                      const Options& options,
                                                      const MergeOperators& merge_operators);
  // As above, with a continuous archive (firn/archive.h). If `directory` has no database and the
  // store has one, restores its newest state first. Only the first open with a store needs it to
  // answer; it returns kAlreadyExists if the store has the archive of another database.
  [[gnu::abi_tag("v3")]] static Result<Database> Open(const std::string& directory,
                                                      const Options& options,
                                                      const MergeOperators& merge_operators,
                                                      const ArchiveOptions& archive);

  // Deletes the database in `directory`, and the directory itself if it is then empty. Returns
  // kNotFound if there is no database, or kBusy if it is open.
  static Result<void> Destroy(const std::string& directory);

  // An empty handle, to be assigned later. Like a moved-from one, it behaves as a closed database.
  Database() noexcept;
  explicit Database(std::unique_ptr<internal::DatabaseHandle> handle);
  Database(Database&&) noexcept;
  Database& operator=(Database&&) noexcept;
  ~Database();  // Closes the database and ignores errors; call Close to check them.

  bool is_open() const;
  // Whether it was opened by a URL. Calls about files and archives then return kUnsupported, or an
  // empty report if they cannot fail.
  bool is_remote() const;

  // Opens a keyspace, creating it if needed: an isolated set of keys with the full Database API. A
  // database can have thousands, and batches and snapshots span them. Flushes, level compactions,
  // checkpoints, Verify, Levels and statistics apply to the whole database, which must stay open.
  // Closing a keyspace syncs it. The key size limit is up to 12 bytes lower. Returns kNotFound if
  // the keyspace does not exist and the database is read-only.
  Result<Database> Keyspace(std::string_view name) const;
  Result<Database> Keyspace(std::string_view name, const KeyspaceOptions& options) const;
  // Deletes a keyspace and its contents. Handles that still refer to it return kNotFound.
  Result<void> DropKeyspace(std::string_view name);
  Result<std::vector<std::string>> Keyspaces() const;

  // Syncs the WAL and stops background work; later calls return kClosed. Flushes first if the WAL
  // is disabled or would take long to replay. Blocks until running compactions have stopped at
  // their next block. If earlier runs were too brief for their compactions, it does some of those.
  Result<void> Close();

  // Writes. They may stall while flushes or compactions are behind; Statistics gives the reason.
  // They also wait for a Transact that keeps conflicting. A write that failed with kIo may or may
  // not be present after reopening.
  Result<void> Put(std::string_view key, std::string_view value, const WriteOptions& options = {});
  Result<void> Delete(std::string_view key, const WriteOptions& options = {});
  // Deletes all keys in [lower, upper) with a single write, regardless of their number. Without
  // `upper`, the range is unbounded above. Returns kInvalidArgument if upper < lower.
  Result<void> DeleteRange(std::string_view lower, std::optional<std::string_view> upper,
                           const WriteOptions& options = {});
  // These update a value without reading it, so they cost the same as a put. Add increments a
  // number stored as text; a non-numeric value counts as 0. Append adds bytes to the end. Merge
  // calls the keyspace's merge operator. The 64 MiB limit applies to each write: a value that grows
  // beyond it is stored in pieces and still read whole.
  Result<void> Merge(std::string_view key, std::string_view operand,
                     const WriteOptions& options = {});
  Result<void> Add(std::string_view key, std::int64_t number, const WriteOptions& options = {});
  Result<void> Append(std::string_view key, std::string_view bytes,
                      const WriteOptions& options = {});
  Result<void> Write(const WriteBatch& batch, const WriteOptions& options = {});

  // Decides the write with this ID, which failed with kUnknownOutcome (firn/write_outcome.h). Any
  // handle or process of the same user may ask, repeatedly. The handle that sent the write settles
  // it by itself before any later call, except for reads from earlier snapshots. Until then, a read
  // through another handle may miss a write that is applied afterwards. Returns kUnknownOutcome
  // again if the cluster cannot decide yet, and kInvalidArgument if the ID is not one of this
  // cluster.
  Result<WriteOutcome> Settle(std::string_view write_id) const;

  // Changes options at run time, for the whole database.
  Result<void> SetOptions(const MutableOptions& changed);

  // Starts loading sorted keys directly into tables (firn/bulk_load.h).
  Result<BulkLoad> BeginBulkLoad();

  // Makes every acknowledged write survive power loss.
  Result<void> Sync();

  // Reads. They never wait for writers.
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadOptions& options = {}) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options = {}) const;
  // Reads all keys from one consistent state. Results are in the same order as `keys`. Disk reads
  // overlap, so keys that are not cached take a fraction of the time of separate Gets.
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options = {}) const;

  // These read only keys, like Iterator::SkipValues. Count scans its range; Estimate is faster.
  // `if (Contains(key))` tests only for an error: the answer is the result's value.
  Result<bool> Contains(std::string_view key, const ReadOptions& options = {}) const;
  Result<std::vector<bool>> MultiContains(std::span<const std::string_view> keys,
                                          const ReadOptions& options = {}) const;
  Result<std::uint64_t> Count(const ScanOptions& range = {}) const;

  // Begins an optimistic transaction (firn/transaction.h).
  Transaction Begin() const;
  // Runs `body` in a transaction and commits it, retrying on conflict. If `body` returns an error
  // or throws, nothing is written.
  //
  // After four conflicts, other threads' writes to the keys and scan bounds that `body` has read
  // wait while it runs, so that it commits. If it keeps using other keys, all their writes wait.
  // In case `body` waits for one of them, they go on after a second, or twice its longest run if
  // that is more. If that happens three times, it retries without holding them back. It returns
  // kConflict only after 32 attempts in which `body` kept changing what it read, outside the
  // transaction.
  Result<void> Transact(const std::function<Result<void>(Transaction&)>& body,
                        const WriteOptions& options = {}) const;

  // Streams the writes after `sequence`, taken from a snapshot or from the last change seen.
  Result<ChangeStream> ChangesSince(std::uint64_t sequence) const;

  Snapshot TakeSnapshot() const;
  // Invalid options (a prefix combined with bounds) are reported through the iterator's status.
  Iterator NewIterator(const ScanOptions& options = {}) const;
  ScanRange Scan(const ScanOptions& options = {}) const;

  // Writes the memtable to a table, even if it is empty. Blocks until done.
  Result<FlushResult> Flush();
  // Flushes, then compacts all tables that overlap [lower, upper) into the deepest level that holds
  // any of them. Then rewrites each of their blob files that has a dead value or an old codec.
  // Without bounds, compacts everything. Deleted data then remains only for snapshots, iterators,
  // retained changes and an archive, and in damaged files. Works in steps if disk space is short,
  // and returns kNoSpace if a table or a blob file does not fit, because deleted data may then
  // remain. Blocks; may take minutes.
  Result<CompactionResult> CompactRange(const ScanOptions& range = {});
  // As above, with explicit bounds.
  Result<CompactionResult> CompactRange(std::string_view lower,
                                        std::optional<std::string_view> upper);
  // Compacts a whole level into the next. Blocks.
  Result<CompactionResult> CompactLevel(int level);

  // Creates a cheap, consistent copy that hard-links the tables and can be opened on its own.
  // `directory` must be a new path on the same file system. A failure leaves nothing behind.
  Result<void> Checkpoint(const std::string& directory);
  // Creates a backup in a new numbered directory under `folder`, which may be on another file
  // system. It shares unchanged files with the previous backup, but can be opened, restored and
  // destroyed independently. Backups may run concurrently; each cleans up after killed ones.
  Result<BackupInfo> Backup(const std::string& folder);
  // Restores a backup into a new directory.
  static Result<void> Restore(const std::string& backup, const std::string& directory);
  // Reads every block of every live table and checks every checksum. Returns the bytes read, or
  // the first kCorruption in the order of the tables. Like Backup, it works on several files at
  // once, up to Options::background_threads.
  Result<std::uint64_t> Verify() const;
  // Starts, changes or stops the background scrub, which is off after Open. It continues where an
  // earlier process stopped. Damage is reported as Event::Kind::kDamaged, in
  // Statistics::damaged_tables and by GetScrubStatus. Returns kReadOnly if the database was opened
  // read-only.
  Result<void> SetScrub(const ScrubOptions& options = {});
  ScrubStatus GetScrubStatus() const;

  // Waits until a restore from the archive has every acknowledged write. Returns kUnavailable, with
  // the cause, after `timeout`. Both return kInvalidArgument if the database has no archive.
  // Without a WAL, SyncArchive first flushes.
  Result<void> SyncArchive(std::chrono::milliseconds timeout = std::chrono::minutes(1));
  Result<ArchiveStatus> GetArchiveStatus() const;

  // Estimates the size of [lower, upper) without reading the data. Overwritten and deleted entries
  // count until compaction drops them.
  Result<RangeEstimate> Estimate(std::string_view lower,
                                 std::optional<std::string_view> upper) const;

  std::vector<LevelInfo> Levels() const;
  // Oldest first. Levels counts the values in them, but not their garbage.
  std::vector<BlobFileInfo> BlobFiles() const;
  Statistics GetStatistics() const;
  // Returns the largest WriteOptions::applied_index that has been flushed to tables, or 0 if none.
  std::uint64_t AppliedIndex() const;

 private:
  friend class internal::DatabaseHandle;
  friend class Transaction;
  friend class WriteBatch;
  [[gnu::visibility("hidden")]] const internal::DatabaseHandle& handle() const;

  std::unique_ptr<internal::DatabaseHandle> handle_;
};

}  // namespace firn
#pragma GCC visibility pop
