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
// It sees a write once it is in the log, which may be before its sync ends. A power loss can
// therefore undo a write that a reader has returned. If the writer has no WAL, a reader sees writes
// when they are flushed.
//
// A reader keeps a descriptor for each table and blob file of its current state, its snapshots and
// its iterators, so that they stay readable after the writer deletes them. If these are more than
// about half of the process's descriptor limit, a read that needs a deleted file may return kBusy.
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

struct ReaderOptions {
  // How often the reader looks for new writes, up to an hour. This bounds its lag while it has the
  // CPU to keep up. While the writer is idle, the reader sleeps instead. At 0, only CatchUp
  // advances the reader.
  std::chrono::milliseconds poll_interval{2};

  // As for Database::Open.
  MergeOperators merge_operators{};
};

struct ReaderStatus {
  // The last write that reads see.
  std::uint64_t sequence = 0;

  // Reads see every write that was acknowledged at least this long ago.
  std::chrono::nanoseconds lag{0};

  // Why the last attempt to follow failed; see CatchUp. Reads still see the state at `sequence`.
  std::optional<Error> error{};
};

class Reader {
 public:
  // Opens the database in `directory`, and blocks until it has caught up. A reader holds the writes
  // that the writer has not flushed in memory, so give it the writer's memory_budget_bytes and
  // memtable_bytes. It also needs the writer's merge functions. Options that concern writing are
  // ignored. Errors are those of CatchUp, and:
  //   kInvalidArgument  names the invalid option, such as in_memory or resources
  //   kNotFound         there is no database; a reader never creates one
  [[gnu::abi_tag("v3")]] static Result<Reader> Open(const std::string& directory,
                                                    const Options& options = {},
                                                    const ReaderOptions& reader_options = {});

  // An empty handle, to be assigned later. Like a moved-from one, it behaves as a closed reader.
  Reader() noexcept = default;
  [[gnu::visibility("hidden")]] explicit Reader(std::shared_ptr<Engine> engine);
  [[gnu::visibility("hidden")]] Reader(std::shared_ptr<ReaderHandle> handle, Database database);

  // Serves reads, snapshots, keyspaces and changes. Writes, checkpoints and backups return
  // kReadOnly. It may be moved elsewhere; closing or destroying it stops the reader.
  Database& database() { return database_; }
  const Database& database() const { return database_; }

  // Blocks until reads see every write that was acknowledged before this call. Errors:
  //   kBusy        the writer outpaced the reader until the timeout
  //   kNoSpace     the unflushed writes exceed three quarters of the memory budget, or descriptors
  //                ran out; the reader continues by itself once that ends
  //   kNotFound    the database was deleted or replaced, or has lost writes that the reader saw:
  //                open a new reader
  //   kCorruption, kIo, kUnsupported, kClosed
  Result<void> CatchUp(std::chrono::milliseconds timeout = std::chrono::seconds(30));

  // Never waits for the disk.
  ReaderStatus GetStatus() const;

 private:
  std::shared_ptr<ReaderHandle> handle_;
  Database database_;
};

}  // namespace firn
#pragma GCC visibility pop
