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
// Keys and values are arbitrary bytes, up to the sizes in firn/limits.h. Keys are ordered bytewise.
//
// A program that links libfirn_client (CMake: firn::client) may open a URL such as
// "firn://db1,db2,db3" instead of a directory. The comment of each call says what differs on a
// cluster.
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
// it was taken, and no key expires in it. Holding one keeps old versions from being compacted away.
// Cheap to copy; the snapshot is released when its last copy is destroyed.
//
// On a cluster, one member keeps the snapshot. Reads return kSnapshotLost if that member fails or
// restarts, or if the snapshot was not read for an hour. A load balancer may send a read to any
// member, which passes it on to the one that keeps the snapshot.
// If a user already has the most open snapshots, transactions and long scans that the cluster
// allows, the next one waits, and then fails with kUnavailable.
class Snapshot {
 public:
  // For internal use. Call Database::TakeSnapshot instead.
  explicit Snapshot(std::shared_ptr<const internal::SnapshotHandle> handle);
  // Returns the sequence number of the last write that the snapshot sees. On a cluster, check
  // status() first.
  std::uint64_t sequence() const;
  // Returns an error if a cluster did not open the snapshot. The reads of such a snapshot fail too,
  // and its sequence is 0.
  Result<void> status() const;

  // For internal use.
  const internal::SnapshotHandle& handle() const { return *handle_; }

 private:
  std::shared_ptr<const internal::SnapshotHandle> handle_;
};

// A zero-copy value. It pins only the block or memtable that holds its bytes, and may outlive the
// Database. Release it promptly.
class PinnedValue {
 public:
  // For internal use. Call Database::GetPinned instead.
  PinnedValue(std::string_view value, internal::Pin pin) : value_(value), pin_(std::move(pin)) {}
  // Returns the bytes of the value, which stay valid as long as this object does.
  std::string_view view() const { return value_; }

 private:
  std::string_view value_;
  internal::Pin pin_;
};

// A handle to an open database, or to one of its keyspaces.
//
// All member functions are thread-safe, except that moving or destroying the Database must not race
// with other calls on it. Iterators, snapshots and pinned values may outlive the Database.
//
// Writes may stall while flushes or compactions are behind; Statistics gives the reason. Threads
// whose writes stall for memory resume in order of arrival, although a limited amount of small
// writes may go first. Firn slows writers evenly only once it has measured a flush. The first burst
// of large puts after Open can therefore stall for a whole flush, if the puts arrive faster than
// the disk can write them. Writes also wait for a Transact that keeps conflicting.
//
// A Durability::kDisk write becomes visible to readers once it is synced. If the sync fails, the
// write stays invisible while the database remains open. Writes queued behind it wait for that
// sync.
//
// If a file write or sync fails, the database becomes read-only until it is reopened: later writes
// return kReadOnly, naming the original error. A write that failed with kIo may or may not be
// present after reopening. A full disk does not make the database read-only: see Put.
//
// On a cluster, the client finds the leader and retries each request until the URL's timeout. A
// write is applied once, however often it is sent. It costs one round trip and a sync on a majority
// of the members, whatever its durability. A call above one of the cluster's limits
// (docs/reference/limits.md) returns kInvalidArgument and writes nothing.
//
// All threads share one connection to a cluster. Reads and writes that are ready at the same moment
// travel in one request, unless the cluster still has members of release 0.5.0. None waits for a
// timer or for another's response, and each succeeds or fails on its own. MultiGet and Write are
// still cheaper.
//
// A forked child cannot use a directory that its parent has opened: calls return kClosed and
// iterators stop moving. Nothing that the child does with the inherited handles affects the parent,
// and it may open its own databases. On a cluster, a forked child may go on using the database and
// its keyspaces, but not its parent's snapshots, iterators or transactions.
class Database {
 public:
  // Opens the database in `directory`, or the cluster at a URL. After a crash, blocks while
  // replaying the WAL. A relative path is resolved once, so later changes of the working directory
  // have no effect. This is a shorthand for OpenOptions (firn/open_options.h), which takes every
  // option. Errors:
  //
  //   kInvalidArgument  names the invalid option
  //   kBusy             another handle or process has it open for writing (even with read_only)
  //   kCorruption       names the file and offset
  //   kIo               includes failure to start a thread
  //   kNotFound, kAlreadyExists, kNoSpace
  //
  // One handle at a time can write to a directory, and all threads of its process can share that
  // handle. Other processes open a Reader (firn/reader.h). A writer can open the database while
  // readers or read-only handles have it open. The directory stays locked until the database is
  // closed and its last iterator and snapshot are destroyed, or until the process exits.
  //
  // Only their owner can read a new database and its copies. To share a database with another
  // user's reader, see docs/reference/data-copies.md#who-can-read-the-files.
  //
  // Open refuses a node's data directory, and a URL that is not a cluster's, such as "s3://bucket".
  // To create a directory whose path looks like a URL, put "./" before the path. A new path must
  // not end in the parameters of a URL, as "shop.db?mirror=1s" does, or lie directly inside another
  // database. The store of a server's node is refused, because it lacks the writes of the Raft log.
  //
  // Keep jobs that clean up logs away from the directory. Open returns kCorruption if a WAL file
  // with synced writes was deleted. It can miss that loss if the power failed within about half a
  // minute of the file's first sync, or if an earlier release wrote the file and crashed. In
  // programs that run briefly, an occasional Open also compacts: see Close.
  //
  // Opening a cluster takes a few round trips, and fails at once if every address refuses
  // connections, unless the URL has `open_timeout`. It needs a member that knows a leader. A wrong
  // password or a missing permission is kInvalidArgument. Options that tune files and memory have
  // no effect, `error_if_exists` always fails, and merge operators and compaction filters return
  // kUnsupported. Each new connection reads the certificate files again. Error messages never show
  // the URL's password or token.
  //
  // "firn://db1,db2/search", or "?keyspace=search" after a socket's path, opens that keyspace.
  // Percent-encode any punctuation in the name other than "-._~". A missing keyspace is created, or
  // is kNotFound with `read_only` or without `create_if_missing`. The user needs access only to
  // that keyspace. The handle acts as a database: Close ends the connection, and ChangesSince has
  // only its keys. Keyspaces do not nest, so Keyspace, Keyspaces and DropKeyspace still use the
  // names of the whole cluster.
  //
  // A handle stays with the cluster that it opened. A restore creates a new cluster, and the handle
  // moves there only if the new cluster answers at a host in the URL and no member of the old one
  // answers. The handle never moves to an unrelated cluster, such as a node that has started on an
  // empty directory. Its calls then return kUnavailable and name both clusters, until the old
  // cluster returns or you open the database again. That check needs both clusters to know their
  // origin (docs/reference/protocol.md, "Routing").
  [[gnu::abi_tag("v3")]] static Result<Database> Open(const std::string& directory,
                                                      const Options& options = {});
  // Opens the database with a merge operator for each keyspace. The keyspaces need not exist yet.
  [[gnu::abi_tag("v3")]] static Result<Database> Open(const std::string& directory,
                                                      const Options& options,
                                                      const MergeOperators& merge_operators);
  // Opens the database with a continuous archive (firn/archive.h). If `directory` has no database
  // and the store has one, restores its newest state first. Only the first open with a store needs
  // the store to answer. That open returns kAlreadyExists if the store has the archive of another
  // database. A cluster's URL returns kUnsupported.
  [[gnu::abi_tag("v3")]] static Result<Database> Open(const std::string& directory,
                                                      const Options& options,
                                                      const MergeOperators& merge_operators,
                                                      const ArchiveOptions& archive);

  // Deletes the database in `directory`, and the directory itself if it is then empty. Returns
  // kNotFound if there is no database, or kBusy if it is open. It does not take a URL.
  static Result<void> Destroy(const std::string& directory);

  // Creates an empty handle, to be assigned later. Like a moved-from handle, it behaves as a closed
  // database.
  Database() noexcept;
  // For internal use. Call Open instead.
  explicit Database(std::unique_ptr<internal::DatabaseHandle> handle);

  Database(Database&&) noexcept;
  Database& operator=(Database&&) noexcept;
  ~Database();  // Closes the database and ignores errors; call Close to check them.

  // Returns false after Close, and for an empty or moved-from handle.
  bool is_open() const;
  // Returns whether the database was opened by a cluster's URL. Calls about files and archives then
  // return kUnsupported, or an empty report if they cannot fail.
  bool is_remote() const;

  // Opens a keyspace, creating it if needed: an isolated set of keys with the full Database API. A
  // database can have thousands, and batches and snapshots span them. Flushes, level compactions,
  // checkpoints, Verify, Levels and statistics apply to the whole database, which must stay open.
  // Closing a keyspace syncs it. The key size limit is up to 12 bytes lower. Returns kNotFound if
  // the keyspace does not exist and the database is read-only.
  //
  // On a cluster, opening a keyspace costs a round trip, so keep the handle. A cluster cannot
  // create its first keyspace while a key starts with the reserved bytes that Put names.
  Result<Database> Keyspace(std::string_view name) const;
  // Opens or creates a keyspace, and stores `options` with it.
  Result<Database> Keyspace(std::string_view name, const KeyspaceOptions& options) const;
  // Deletes a keyspace and its contents. Handles that still refer to it return kNotFound, even
  // after `firn undo` has created it again: open new ones. On a cluster, a snapshot that was taken
  // before the drop still reads the keyspace.
  Result<void> DropKeyspace(std::string_view name);
  // Returns the names of all keyspaces besides the default one.
  Result<std::vector<std::string>> Keyspaces() const;

  // Syncs the WAL and stops background work; later calls return kClosed. Flushes first if the WAL
  // is disabled or would take long to replay. Blocks until running compactions have stopped at
  // their next block.
  //
  // In programs that run briefly, an occasional Close or Open compacts the files of earlier runs:
  // 16 MiB or up to 64 times what the run wrote, and 256 MiB more if that frees much space. A kill
  // keeps most of that work. Options::background_bytes_per_second does not apply. Those compactions
  // call no compaction filter or merge operator, so call CompactRange now and then if you depend on
  // one to free space.
  //
  // On a cluster, Close gives the writes in flight half a second. Writes that are still unanswered
  // then end with kUnknownOutcome.
  Result<void> Close();

  // Sets the value of `key`.
  //
  // On a nearly full disk, puts and bulk loads return kNoSpace, large ones first. They succeed
  // again once space is available, without reopening. Firn keeps a reserve of a few MiB, plus the
  // size of the unflushed writes. So even if another program has filled the disk, the database
  // opens, recovers from a crash, accepts deletes and frees their space. The reserve's files, named
  // RESERVE-*, hold no data, so backups may skip them.
  //
  // Keys that start with the bytes ff f1 52 4e a7 3c 9b e4 are reserved for keyspaces.
  // On a cluster, a key outside named keyspaces must not be empty or start with four bytes 0xff.
  // Reads of such keys fail too.
  Result<void> Put(std::string_view key, std::string_view value, const WriteOptions& options = {});
  // Deletes `key`, whether or not it exists. A later compaction frees the space.
  //
  // On a full disk, prefer DeleteRange. Deleting single keys may free nothing on a disk that filled
  // suddenly, because Firn needs room to rewrite a table. The reserve for a full disk can also run
  // out, and deletes then return kNoSpace until you free some other space. Deletes and flushes that
  // free nothing use the reserve up, and another program can take the space that Firn releases from
  // it. Copy-on-write and compressing file systems may not reserve the space at all. On a cluster,
  // the puts that a follower receives from its leader can also use up its reserve.
  Result<void> Delete(std::string_view key, const WriteOptions& options = {});
  // Deletes all keys in [lower, upper) with a single write, regardless of their number. Without
  // `upper`, the range is unbounded above. Returns kInvalidArgument if upper < lower.
  Result<void> DeleteRange(std::string_view lower, std::optional<std::string_view> upper,
                           const WriteOptions& options = {});
  // Writes an operand, which the keyspace's merge operator later applies to the value. Merge does
  // not read the value, so it costs the same as a put. The size limit of a value applies to each
  // operand. A merged value that grows beyond the limit is stored in pieces and still read whole,
  // but Put does not accept it. A cluster returns kUnsupported.
  Result<void> Merge(std::string_view key, std::string_view operand,
                     const WriteOptions& options = {});
  // Adds `number` to a 64-bit integer that is stored as decimal text, perhaps with a + or with
  // white space around it. A missing value counts as 0. Returns kInvalidArgument and changes
  // nothing if the value is anything else, or if the sum would overflow. A batch or a transaction
  // with such an add fails as a whole. Concurrent adds never conflict, and share their syncs.
  Result<void> Add(std::string_view key, std::int64_t number, const WriteOptions& options = {});
  // Adds like Add, and returns the sum. No other add to the key comes in between. A cluster returns
  // kUnsupported while it has a member of release 0.6.0.
  Result<std::int64_t> Increment(std::string_view key, std::int64_t number = 1,
                                 const WriteOptions& options = {});
  // Adds `bytes` to the end of a value. Append does not read the value, so it costs the same as a
  // put. In a directory, the size limit of a value applies to each call, and a value that grows
  // beyond it is still read whole. On a cluster, the limit applies to the whole value.
  Result<void> Append(std::string_view key, std::string_view bytes,
                      const WriteOptions& options = {});
  // Applies all operations of `batch` atomically, also across keyspaces. Firn never splits a batch,
  // so one that is much larger than a memtable can exceed the memory budget. A range delete counts
  // as 512 bytes plus its keys, so a batch of 100,000 range deletes takes about 50 MiB.
  Result<void> Write(const WriteBatch& batch, const WriteOptions& options = {});

  // Decides the outcome of a write that failed with kUnknownOutcome (firn/write_outcome.h). If the
  // write has not been applied yet, it never will be. Any handle or process of the same user may
  // ask, repeatedly. Returns kUnknownOutcome again if the cluster cannot decide yet, or if another
  // user asks while the write can still be applied, and kInvalidArgument if the ID is not from this
  // cluster.
  //
  // The handle that sent the write also settles it by itself: at once if it can, and otherwise
  // before its next read or write. That next call returns kUnavailable while the cluster cannot
  // decide. A read through the same handle, or through one of its keyspaces, is therefore a safe
  // check too. The handle remembers its last 4,096 answers. The cluster remembers the last 1,024
  // writes of a session, until the session has been idle for an hour.
  //
  // Until the write is settled, a read through another handle, process or forked child can miss it,
  // and the unsettled write can overwrite a later write from there. An earlier snapshot or
  // transaction never shows the write, whenever it is applied.
  Result<WriteOutcome> Settle(std::string_view write_id) const;

  // Changes options at run time, for the whole database. The `firn` command does not adopt these
  // changes, but only the options that were passed to Open. On a cluster, this call has no effect.
  Result<void> SetOptions(const MutableOptions& changed);

  // Starts loading sorted keys directly into tables (firn/bulk_load.h). A cluster returns
  // kUnsupported; write batches instead.
  Result<BulkLoad> BeginBulkLoad();

  // Makes every acknowledged write survive power loss. On a cluster it does nothing, because the
  // members' settings decide the durability.
  Result<void> Sync();

  // Returns the value of `key`, or nullopt if the key is missing. In a directory, reads never wait
  // for writers. On a cluster, a get costs one round trip.
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadOptions& options = {}) const;
  // Returns the value of `key` like Get, but without copying it.
  Result<std::optional<PinnedValue>> GetPinned(std::string_view key,
                                               const ReadOptions& options = {}) const;
  // Reads all keys from one consistent state. Results are in the same order as `keys`. Disk reads
  // overlap, so keys that are not cached take a fraction of the time of separate Gets. On a
  // cluster, MultiGet costs one round trip for each page of results.
  Result<std::vector<std::optional<std::string>>> MultiGet(std::span<const std::string_view> keys,
                                                           const ReadOptions& options = {}) const;

  // Returns whether `key` has a value. It reads no large value and calls no merge operator.
  Result<bool> Contains(std::string_view key, const ReadOptions& options = {}) const;
  // Returns for each of `keys` whether it has a value, without reading the values.
  Result<std::vector<bool>> MultiContains(std::span<const std::string_view> keys,
                                          const ReadOptions& options = {}) const;
  // Counts the keys in `range` with a scan that reads no values. Estimate is faster. On a cluster,
  // a count costs one round trip for each page.
  Result<std::uint64_t> Count(const ScanOptions& range = {}) const;

  // Begins an optimistic transaction (firn/transaction.h). The caller handles conflicts; Transact
  // retries by itself. On a cluster, Begin costs a round trip.
  Transaction Begin() const;
  // Runs `body` in a transaction and commits it. After a conflict it runs `body` again, so `body`
  // should have no other effects. If `body` returns an error or throws, nothing is written.
  //
  // After four conflicts, Transact holds the keys that `body` has read: other threads that write to
  // those keys must wait while `body` runs again, so that the transaction can commit. Dropping the
  // keyspace of a held key waits too, as does finishing a bulk load whose range includes a held
  // key. Reads and all other writes go on. A scan holds the range that it has visited, and a margin
  // of keys that start like the last one.
  //
  // If `body` reads other keys on its next run and conflicts again, Transact holds those keys too.
  // After two such runs it holds the whole range between the bounds of each scan, and after four it
  // holds all keys. Two transactions with holds take turns, in order of arrival, if one writes what
  // the other reads.
  //
  // A hold does not keep a key from being renewed. A write that puts a key which expires stops
  // waiting when a quarter of the life is left that the key had when the wait began, but at least
  // 50 ms and at most 500 ms. If `body` has read a key of that write, it conflicts. So a hold
  // cannot protect a body that runs about as long as the lifetime of a key which its writers keep
  // renewing. Deletes renew no key, nor do Add, Append and Merge unless they follow a delete. A key
  // that must be downloaded from the archive is not checked. After three holds that covered all
  // reads in vain, Transact holds keys only in ever rarer attempts.
  //
  // A hold times out, so that a body which waits for another writer cannot deadlock. The timeout is
  // one second, or twice the body's longest run if that is more. After three timeouts, Transact
  // retries without a hold.
  //
  // A body can never commit if it bypasses its transaction to change a key that it has read.
  // Transact then returns kConflict after 32 attempts. If the conflicts have another cause,
  // Transact logs a "held up" event and keeps retrying.
  //
  // On a cluster, Transact takes its snapshot at the first read. The commit costs a round trip,
  // and so does each read of rows that the transaction has not fetched yet (the limit is in
  // docs/reference/limits.md). Holds start after the first conflict, and cover only the keyspaces
  // that `body` uses. If the URL's timeout is at least two seconds, it excludes the time that a
  // write waits for a hold. After kSnapshotLost, Transact starts again, up to 16 times. It never
  // repeats a commit that ended with kUnknownOutcome. With a mirror, see docs/data/mirror.md.
  //
  // On a cluster, a transaction can conflict forever in two cases. The first is a busy key that the
  // user may only read, because holds cover only keys that the user may write. The second is a
  // range whose keys keep expiring. If the commit need not check that key or range, read it outside
  // the transaction. To check such a range, store deadlines in the values and delete the keys
  // yourself.
  Result<void> Transact(const std::function<Result<void>(Transaction&)>& body,
                        const WriteOptions& options = {}) const;

  // Streams the writes after `sequence`, taken from a snapshot or from the last change seen.
  //
  // A cluster numbers its writes by itself, and with gaps. After data has moved from a directory to
  // a cluster, a consumer must therefore copy the keys again. Each poll costs a round trip. If
  // this handle was opened by a URL with a keyspace, the stream has only the changes of that
  // keyspace, and reports them without a keyspace's name.
  Result<ChangeStream> ChangesSince(std::uint64_t sequence) const;
  // Streams the writes to this handle's keyspace or to a prefix, and may wait for new ones. A
  // member of a cluster pushes them to a stream that waits, without a round trip.
  Result<ChangeStream> ChangesSince(std::uint64_t sequence, const ChangeOptions& options) const;

  // Takes a snapshot of the whole database, with all its keyspaces. On a cluster, this costs a
  // round trip and can fail: check Snapshot::status.
  Snapshot TakeSnapshot() const;
  // Creates an iterator over the range in `options`. Seek before you read from it. Invalid options,
  // such as a bound outside the prefix, are reported through the iterator's status.
  //
  // On a cluster, the first round trip fetches up to 32 keys, and the second up to 1,024. Each
  // further page is four times as large, up to the members' page size. An iterator whose creation
  // failed keeps that error.
  Iterator NewIterator(const ScanOptions& options = {}) const;
  // Returns the keys and values in the range of `options`, for a range-based for loop. Check
  // ScanRange::status after the loop. The costs on a cluster are those of NewIterator.
  ScanRange Scan(const ScanOptions& options = {}) const;

  // Writes the memtable to a table, even if it is empty. Blocks until done. A cluster returns
  // kUnsupported.
  Result<FlushResult> Flush();
  // Flushes, then compacts all tables that overlap [lower, upper) into the deepest level that holds
  // any of them. Then rewrites each of their blob files that has a dead value or an old codec.
  // Without bounds, compacts everything. Deleted data then remains only for snapshots, iterators,
  // retained changes and an archive, and in damaged files. Works in steps if disk space is short,
  // and returns kNoSpace if a table or a blob file does not fit, because deleted data may then
  // remain. Blocks; may take minutes. A cluster returns kUnsupported.
  //
  // CompactRange also gives the data its dense compression at once, and uses at most half of the
  // free space for that. It returns kUnavailable if it needs cold tables while uploads fail and the
  // directory is at its local limit.
  Result<CompactionResult> CompactRange(const ScanOptions& range = {});
  // Compacts the range [lower, upper), like the overload that takes ScanOptions.
  Result<CompactionResult> CompactRange(std::string_view lower,
                                        std::optional<std::string_view> upper);
  // Compacts a whole level into the next, and blocks until that is done. A cluster returns
  // kUnsupported.
  Result<CompactionResult> CompactLevel(int level);

  // Creates a cheap, consistent copy that hard-links the tables and can be opened on its own.
  // `directory` must be a new path on the same file system. A failure leaves nothing behind. A
  // cluster returns kUnsupported.
  Result<void> Checkpoint(const std::string& directory);
  // Creates a backup in a new numbered directory under `folder`, on any file system. It shares
  // unchanged files with the previous backup, but can be opened, restored and destroyed alone.
  // Backups may run concurrently; each cleans up after killed ones. Use `firn backup` for a cluster
  // (kUnsupported), and for a database with an archive key (see firn/encryption.h).
  Result<BackupInfo> Backup(const std::string& folder);
  // Restores a backup into a new directory. `backup` is one numbered directory that Backup has
  // created, and neither argument may be a URL. To restore the output of `firn backup`, or the
  // newest backup in a folder, use the command `firn restore`.
  static Result<void> Restore(const std::string& backup, const std::string& directory);
  // Reads every block of every live table and checks every checksum. Returns the bytes read, or the
  // first kCorruption in the order of the tables. Like Backup, it works on several files at once,
  // up to Options::background_threads. A cluster returns kUnsupported.
  Result<std::uint64_t> Verify() const;
  // Starts, changes or stops the background scrub, which is off after Open. It continues where an
  // earlier process stopped. Damage is reported as Event::Kind::kDamaged, in
  // Statistics::damaged_tables and by GetScrubStatus. Returns kReadOnly if the database was opened
  // read-only. A cluster returns kUnsupported.
  Result<void> SetScrub(const ScrubOptions& options = {});
  // Returns the progress of the background scrub, and the first known damage. On a cluster, the
  // status is empty.
  ScrubStatus GetScrubStatus() const;
  // Returns nullopt unless the database was opened with a URL that asks for a mirror, such as
  // firn://db1,db2/prices?mirror=1s. Never waits for the cluster.
  std::optional<MirrorStatus> GetMirrorStatus() const;

  // Waits until a restore from the archive has every acknowledged write. Without a WAL, it first
  // flushes. Returns kUnavailable, with the cause, after `timeout`. Returns kInvalidArgument if the
  // database has no archive, and kUnsupported on a cluster.
  Result<void> SyncArchive(std::chrono::milliseconds timeout = std::chrono::minutes(1));
  // Returns the lag, the counters and any failure of the archive. Returns kInvalidArgument if the
  // database has no archive, and kUnsupported on a cluster.
  Result<ArchiveStatus> GetArchiveStatus() const;

  // Estimates the size of [lower, upper) without reading the data. Overwritten and deleted entries
  // count until compaction drops them.
  Result<RangeEstimate> Estimate(std::string_view lower,
                                 std::optional<std::string_view> upper) const;

  // Lists the levels of the LSM tree with their tables. On a cluster, the list is empty.
  std::vector<LevelInfo> Levels() const;
  // Lists the blob files, oldest first. Levels counts the values in them, but not their garbage. On
  // a cluster, the list is empty.
  std::vector<BlobFileInfo> BlobFiles() const;
  // Returns the engine's counters since Open. On a cluster, all counters are 0.
  Statistics GetStatistics() const;
  // Returns the largest WriteOptions::applied_index that has been flushed to tables, or 0 if none.
  // A cluster does not support that option and returns 0; write a key in the same batch instead.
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
