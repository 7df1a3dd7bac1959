// SPDX-License-Identifier: Apache-2.0
//
// Loads sorted keys directly into tables, bypassing the WAL, the memtable and compaction:
//
//   firn::BulkLoad load = database.BeginBulkLoad().value();
//   for (…) load.Put(key, value).value();
//   load.Finish().value();
//
// Finish makes the whole load visible atomically, replacing existing values. Destroying a load
// before Finish discards it. A load is not thread-safe, but other threads may keep using the
// database. If another writer updates a loaded key during the load, either value may win. A load
// that outlives its database returns kClosed, and keeps the directory locked until it is destroyed.
//
// The commit is also atomic for checkpoints, backups, readers, change streams and archives, and
// after a crash.
//
// Finish is slower if Options::keep_changes_for is set, if a snapshot or transaction newer than the
// load is still open, or if other writes have changed its key range. A load up to the size of a
// memtable, at most 64 MiB, is then written as one batch. A larger one rewrites its tables, and
// blocks other writers meanwhile. With an archive, Finish may also block them for a short flush.
//
// Under a local limit (firn/archive.h), tables are uploaded and leave the disk during the load, so
// Put may wait for the store. A rewrite in Finish then downloads and uploads the load again, and
// returns kUnavailable if the store is unreachable. The objects of a discarded load are deleted
// once the archive's retention has passed.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>

#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class OpenBulkLoad;
}  // namespace internal

// A load of ascending keys directly into tables, which Database::BeginBulkLoad starts. Nothing is
// visible before Finish. Not thread-safe.
class BulkLoad {
 public:
  // For internal use. Call Database::BeginBulkLoad instead.
  explicit BulkLoad(std::unique_ptr<internal::OpenBulkLoad> implementation);

  BulkLoad(BulkLoad&&) noexcept;
  BulkLoad& operator=(BulkLoad&&) noexcept;
  // Discards the load unless it was finished.
  ~BulkLoad();

  // Adds a key to the load. Keys must be in ascending order; otherwise returns kInvalidArgument. A
  // failed Put may be retried. If the failure has lost earlier keys, every later Put and Finish
  // fails too.
  Result<void> Put(std::string_view key, std::string_view value);
  // Puts a value that becomes invisible at `expires`, regardless of the keyspace's default.
  Result<void> Put(std::string_view key, std::string_view value,
                   std::chrono::system_clock::time_point expires);
  // Like Put, with the effect of WriteOptions::expire_after. The lifetime begins at this call.
  Result<void> PutWithExpiry(std::string_view key, std::string_view value,
                             std::chrono::milliseconds expire_after);
  // Flushes the memtables and commits the load. With a WAL, it syncs the load before that becomes
  // visible, whatever Options::durability is. Must be the last call, even if it fails.
  Result<void> Finish();

 private:
  std::unique_ptr<internal::OpenBulkLoad> implementation_;
};

}  // namespace firn
#pragma GCC visibility pop
