// SPDX-License-Identifier: Apache-2.0
//
// Readers: other processes open a database that is being written, and follow it.
//
//   firn::Result<firn::Reader> reader = firn::Reader::Open("/var/lib/app");
//   if (!reader) {
//     return reader.error();
//   }
//   auto name = reader->database().Get("user:1");  // A few milliseconds behind the writer.
//   if (firn::Result<void> current = reader->CatchUp(); !current) {
//     return current.error();
//   }
//   name = reader->database().Get("user:1");  // Sees every write acknowledged before CatchUp.
//
// A reader sees a prefix of the writes, in whole batches, and never goes back. It takes no lock and
// changes no file, so it needs only read permission, and the writer never waits for it. It follows
// the writer through flushes, compactions, restarts and crashes, and also opens without a writer.
//
// It sees a kDisk write only after its sync, and a kProcess write once it is in the log. If the
// writer ends between a write and its sync, the reader sees that write, as the next open will. If
// the writer has no WAL, it sees writes at their flush, which Database::Sync does. Its reads fail
// once it has failed to follow for five seconds, or its database has been replaced.
//
// A reader keeps a descriptor for each table and blob file of its current state, its snapshots and
// its iterators, so that those files stay readable after the writer deletes them.
//
// All member functions are thread-safe, except that moving or destroying the Reader must not race
// with other calls on it. A forked child cannot use its parent's reader, and opens its own.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "firn/database.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {
class Engine;
class ReaderHandle;
}  // namespace firn

#pragma GCC visibility push(default)
namespace firn {

// Options that only a Reader has.
struct ReaderOptions {
  // How often the reader looks for new writes, up to an hour. This bounds its lag while it has the
  // CPU to keep up. While the writer is idle, the reader sleeps instead. At 0, only CatchUp
  // advances the reader.
  //
  // An idle reader keeps polling on macOS. On Linux, it sleeps only if the writer's sync_interval
  // is above 0, and fs.inotify.max_user_instances is above the number of readers.
  std::chrono::milliseconds poll_interval{2};

  // The writer's merge operators, by keyspace name.
  MergeOperators merge_operators{};
};

// How far a Reader has followed the writer.
struct ReaderStatus {
  // The last write that reads see.
  std::uint64_t sequence = 0;

  // Reads see every write that was acknowledged at least this long ago.
  std::chrono::nanoseconds lag{0};

  // Why the last attempt to follow failed; see CatchUp.
  std::optional<Error> error{};
};

// A read-only handle that follows a database which another process is writing. It sees whole
// batches and whole bulk loads, and never returns to an older state. Use a snapshot to read several
// keys from one state.
//
// Each reader has its own memory budget, and applies every write to its own memtable. For many
// readers, lower memtable_bytes and memory_budget_bytes in all processes, the writer included.
//
// A reader keeps a file descriptor for each table and blob file, up to a little under half of
// `ulimit -n`. If the writer deletes one of the other files, a read that needs the file returns
// kBusy. Catch up and read again, or raise the limit to well over twice the number of files.
//
// A reader's snapshot or iterator keeps deleted files allocated and flushed memtables in memory, so
// release it soon. A reader that is stopped or does not poll keeps them too.
//
// Run readers on the writer's machine, because a network file system may show the writer's files
// late or out of order. On such a file system, readers also see kDisk writes before their sync. If
// the writer has a local limit on disk space, follow its archive instead (firn/archive_reader.h).
//
// With a cluster's URL, a Reader is a read-only handle that never lags, unless the URL asks for a
// mirror.
class Reader {
 public:
  // Opens the database in `directory`, and blocks until it has caught up. A reader holds the writes
  // that the writer has not flushed in memory, so give it the writer's memory_budget_bytes and
  // memtable_bytes. It also needs the writer's merge functions. Options that concern writing are
  // ignored. Errors are those of CatchUp, and:
  //
  //   kBusy             the reader has not caught up within a minute
  //   kInvalidArgument  names the invalid option, such as in_memory or resources
  //   kNotFound         there is no database; a reader never creates one
  [[gnu::abi_tag("v3")]] static Result<Reader> Open(const std::string& directory,
                                                    const Options& options = {},
                                                    const ReaderOptions& reader_options = {});

  // Creates an empty handle, to be assigned later. Like a moved-from handle, it behaves as a closed
  // reader.
  Reader() noexcept = default;
  // For internal use.
  [[gnu::visibility("hidden")]] explicit Reader(std::shared_ptr<Engine> engine);
  // For internal use.
  [[gnu::visibility("hidden")]] Reader(std::shared_ptr<ReaderHandle> handle, Database database);

  // Returns the handle that serves reads, snapshots, keyspaces and changes. Its writes, checkpoints
  // and backups return kReadOnly. The handle may be moved elsewhere; closing or destroying it stops
  // the reader.
  Database& database() { return database_; }
  // Returns the handle that serves reads, snapshots, keyspaces and changes.
  const Database& database() const { return database_; }

  // Blocks until reads see every write that was acknowledged before this call. Errors:
  //
  //   kBusy        the writer outpaced the reader until the timeout: retry, and give the reader
  //                more CPU
  //   kNoSpace     the unflushed writes exceed three quarters of the memory budget, or descriptors
  //                ran out: give the reader the writer's memory_budget_bytes, or raise `ulimit -n`.
  //                The reader also continues by itself, such as after the writer's next flush
  //   kNotFound    the database was deleted or replaced, or has lost writes that the reader saw:
  //                open a new reader
  //   kCorruption  the named file is damaged or missing; the reader retries by itself
  //   kIo          the named file is unreadable; the reader retries by itself
  //   kUnsupported, kClosed
  Result<void> CatchUp(std::chrono::milliseconds timeout = std::chrono::seconds(30));

  // Returns the reader's sequence, its lag, and why it cannot follow. Never waits for the disk.
  ReaderStatus GetStatus() const;

 private:
  std::shared_ptr<ReaderHandle> handle_;
  Database database_;
};

}  // namespace firn
#pragma GCC visibility pop
