// SPDX-License-Identifier: Apache-2.0
//
// Firn's front door: an ordered key-value store in a directory.
//
//   firn::Result<firn::Database> database = firn::Database::Open("/var/lib/app");
//   if (!database) {
//     return database.error();  // Describe() says what, where and why.
//   }
//   if (firn::Result<void> written = database->Put("user:1", "Alice"); !written) {
//     return written.error();  // A full disk among others: kNoSpace, which passes.
//   }
//   firn::ScanRange users = database->Scan({.prefix = "user:"});
//   for (auto [key, value] : users) { … }
//   return users.status();  // Tells an error from the end.
//
// value() of a failed result ends the program with the error's text: for tests and tools.
//
// Keys are 0 bytes to 64 KiB, values 0 to 64 MiB, any bytes in both; keys are ordered bytewise.
// Every member function may be called from any thread at any time, except that moving or destroying
// the Database must not race with other calls on it. Iterators, snapshots and pinned values keep
// what they need alive: they may outlive the Database, and until the last iterator and snapshot is
// gone the directory stays locked.
//
// After the first failed write or sync of a file the database answers reads only and every write
// with that error (kReadOnly names it), until it is opened again. A full disk is milder: writes
// fail with kNoSpace and go on by themselves when there is space. Before the last of it is gone
// only puts fail; deletes go on and free it.
//
// A write with Durability::kDisk is seen by readers once it is on disk, and not while the database
// stays open if its sync failed. Other writes that come behind it return when it is there.
//
// In a forked child the database stays its parent's: calls answer kClosed, iterators move no more,
// and whatever the child does with the handles harms nobody. It may open databases of its own.
#pragma once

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

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class DatabaseHandle;
class SnapshotHandle;

// One reference to what holds the bytes of a value.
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

// A point in the history of a database. Reads through it see exactly the writes acknowledged before
// it was taken. Holding one keeps old versions from being compacted away. Cheap to copy; copies
// share the point, which is released with the last of them.
class Snapshot {
 public:
  explicit Snapshot(std::shared_ptr<const internal::SnapshotHandle> handle);
  std::uint64_t sequence() const;

  const internal::SnapshotHandle& handle() const { return *handle_; }

 private:
  std::shared_ptr<const internal::SnapshotHandle> handle_;
};

// A value without a copy: it pins the block or memtable that holds the bytes, and nothing else; it
// may outlive the Database. Keep it briefly.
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
  // Opens the database in `directory`, recovering what a crash left in its log. Blocks for the
  // length of that log. `directory` may be relative: it means the same when the working directory
  // changes. Errors: kInvalidArgument names the option; kNotFound, kAlreadyExists; kBusy when
  // another handle or process writes to it, also for a read-only opening; kCorruption names file
  // and offset; kIo, also when the system refuses a thread; kNoSpace.
  static Result<Database> Open(const std::string& directory, const Options& options = {});
  // The same, with a merge operator for each keyspace. The keyspaces need not exist yet.
  static Result<Database> Open(const std::string& directory, const Options& options,
                               const MergeOperators& merge_operators);

  // Deletes the database in `directory`, and the directory if nothing else is in it. kNotFound
  // where there is none; kBusy while somebody has it open.
  static Result<void> Destroy(const std::string& directory);

  // An empty handle, to be assigned later. Like a moved-from one, it behaves as a closed database.
  Database() noexcept;
  explicit Database(std::unique_ptr<internal::DatabaseHandle> handle);
  Database(Database&&) noexcept;
  Database& operator=(Database&&) noexcept;
  ~Database();  // Closes; an error of closing is lost, so call Close to see it.

  bool is_open() const;

  // A keyspace of the database: all of this class, with keys of its own, which no other sees. It is
  // made if it is not there; there may be thousands. Batches and snapshots span them. Flushes,
  // merges of levels, checkpoints, Verify, Levels and statistics are of the whole database, which
  // must stay open; closing a keyspace syncs it. Keys are 12 bytes shorter at most. kNotFound where
  // the database is read-only and has none of the name.
  Result<Database> Keyspace(std::string_view name) const;
  Result<Database> Keyspace(std::string_view name, const KeyspaceOptions& options) const;
  // Deletes a keyspace with all that is in it; whatever still uses it is told so with kNotFound.
  Result<void> DropKeyspace(std::string_view name);
  Result<std::vector<std::string>> Keyspaces() const;

  // Syncs the log, ends background work and refuses later calls with kClosed. Flushes first what
  // the next open would take long to replay, and without a log everything. Blocks until running
  // compactions have stopped at their next block.
  Result<void> Close();

  // Writes. May be slowed while flushes or compactions are behind; Statistics say why. A write that
  // failed with kIo may or may not be there after reopening.
  Result<void> Put(std::string_view key, std::string_view value, const WriteOptions& options = {});
  Result<void> Delete(std::string_view key, const WriteOptions& options = {});
  // Deletes all keys from `lower` on that are below `upper`, or all from there on without one, with
  // one write, however many there are. kInvalidArgument where `upper` is below `lower`.
  Result<void> DeleteRange(std::string_view lower, std::optional<std::string_view> upper,
                           const WriteOptions& options = {});
  // Changes of a value that is not read first, so that they cost what a put does. Add counts: the
  // value is a number as text, and what is no number counts as 0. Append puts bytes behind it.
  // Merge calls the keyspace's merge operator. The 64 MiB limit applies to each write: a value that
  // grows beyond it is kept in pieces and still read whole.
  Result<void> Merge(std::string_view key, std::string_view operand,
                     const WriteOptions& options = {});
  Result<void> Add(std::string_view key, std::int64_t number, const WriteOptions& options = {});
  Result<void> Append(std::string_view key, std::string_view bytes,
                      const WriteOptions& options = {});
  Result<void> Write(const WriteBatch& batch, const WriteOptions& options = {});

  // Changes some options from now on, for the whole database.
  Result<void> SetOptions(const ChangedOptions& changed);

  // Puts many keys that are in order into tables at once (firn/bulk_load.h).
  Result<BulkLoad> BeginBulkLoad();

  // Makes every acknowledged write survive power loss.
  Result<void> Sync();

  // Reads. Never wait for writers.
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadOptions& options = {}) const;
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options = {}) const;
  // All keys as of one moment, answers in the order of the keys.
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options = {}) const;

  // Reads and writes that happen together or not at all (firn/transaction.h).
  Transaction Begin() const;
  // Begins one for `body` and commits it, again and again until nobody else has changed what it has
  // read. An error of `body` ends it without a write.
  Result<void> Transact(const std::function<Result<void>(Transaction&)>& body,
                        const WriteOptions& options = {}) const;

  // What was written after this sequence: that of a snapshot, or of the last change seen.
  Result<ChangeStream> ChangesSince(std::uint64_t sequence) const;

  Snapshot TakeSnapshot() const;
  // Bad options (prefix together with bounds) show as the iterator's status.
  Iterator NewIterator(const ScanOptions& options = {}) const;
  ScanRange Scan(const ScanOptions& options = {}) const;

  // Writes the memtable as a table, an empty one too, and waits for it.
  Result<FlushResult> Flush();
  // Merges every table that meets [lower, upper) down to the deepest level that holds any. Without
  // bounds: everything. Flushes first. Blocks; may take minutes.
  Result<CompactionResult> CompactRange(const ScanOptions& range = {});
  // The same for keys from `lower` on below `upper`.
  Result<CompactionResult> CompactRange(std::string_view lower,
                                        std::optional<std::string_view> upper);
  // Merges all of one level into the next. Blocks.
  Result<CompactionResult> CompactLevel(int level);

  // A copy that shares the table files by hard link: cheap, consistent, openable on its own.
  // `directory` must not exist and lie on the same file system. One that fails leaves nothing.
  Result<void> Checkpoint(const std::string& directory);
  // A backup in `folder`, which may be on another file system: a new directory in it, with a number
  // for a name, that shares with the one before what has not changed. Each can be opened, restored,
  // and destroyed by itself. Backups may run concurrently; each deletes what killed ones left.
  Result<BackupInfo> Backup(const std::string& folder);
  // Makes a database of a backup in a new directory.
  static Result<void> Restore(const std::string& backup, const std::string& directory);
  // Reads every block of every live table and checks every checksum. Returns the bytes read, or
  // the first kCorruption.
  Result<std::uint64_t> Verify() const;

  // About how much the keys from `lower` on below `upper` take, without reading them. What was
  // overwritten or deleted counts until merges have dropped it.
  Result<RangeEstimate> Estimate(std::string_view lower,
                                 std::optional<std::string_view> upper) const;

  std::vector<LevelInfo> Levels() const;
  Statistics GetStatistics() const;
  // The largest applied_index whose write is in tables (see WriteOptions); 0 before the first.
  std::uint64_t AppliedIndex() const;

 private:
  friend class Transaction;
  friend class WriteBatch;
  [[gnu::visibility("hidden")]] const internal::DatabaseHandle& handle() const;

  std::unique_ptr<internal::DatabaseHandle> handle_;
};

}  // namespace firn
#pragma GCC visibility pop
