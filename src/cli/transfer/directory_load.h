// SPDX-License-Identifier: Apache-2.0
//
// Writes a staged load into an embedded database, each keyspace atomically. A bulk load costs a
// table and several syncs, so each small keyspace after the first is one batch instead.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "cli/transfer/staged_load.h"
#include "firn/database.h"

namespace firn::transfer {

inline constexpr const char* kNothingWritten = "nothing was written";

// Divides --memory between the sort and the database that it is loaded into.
std::size_t SortMemory(std::size_t memory_bytes);
Options DatabaseOptionsWithin(std::size_t memory_bytes);

class DirectoryLoad {
 public:
  // Is called now and then with the number of keys so far. An error stops the load.
  using Progress = std::function<Result<void>(std::uint64_t keys)>;

  static constexpr std::size_t kBatchBytesMax = std::size_t{256} << 10;

  DirectoryLoad(StagedLoad& staged, Database& database,
                std::size_t batch_bytes_max = kBatchBytesMax)
      : staged_(staged), database_(database), batch_bytes_max_(batch_bytes_max) {}

  Result<void> Run(const Progress& progress);

  // These describe a failure. The keyspaces before this index are complete.
  std::size_t finished_keyspaces() const { return finished_; }
  // How many of the next ones are either complete or unchanged. All later ones are unchanged.
  std::size_t keyspaces_in_doubt() const { return current_ - finished_ + (is_in_doubt_ ? 1 : 0); }
  // Whether the database is certainly as it was before.
  bool is_unchanged() const {
    return written_keys_ == 0 && finished_ <= 1 && keyspaces_in_doubt() == 0;
  }
  std::string DescribeWritten() const;

 private:
  const StagedKeyspace& current() const { return staged_.keyspaces()[current_]; }
  Result<void> ReportProgress() const { return progress_(written_keys_ + unsynced_keys_ + keys_); }
  Result<void> Put(const Record& record);
  Result<void> BeginKeyspace();
  Result<void> BeginBulkLoad();
  Result<void> FinishKeyspace();
  Result<void> SyncBatches();
  void NoteDurable();
  void AbandonKeyspace();

  StagedLoad& staged_;
  Database& database_;
  const std::size_t batch_bytes_max_;
  Progress progress_;
  std::size_t finished_ = 0;  // The keyspaces before this one are durable.
  std::size_t current_ = 0;   // Those before this one are written.
  std::uint64_t written_keys_ = 0;
  std::uint64_t unsynced_keys_ = 0;

  // These describe the current keyspace.
  bool is_in_doubt_ = false;
  Database keyspace_;
  std::optional<KeyspaceOptions> options_before_;  // Unset if the load created it.
  WriteBatch batch_;                               // Has the keys until a bulk load begins.
  std::optional<BulkLoad> load_;
  std::uint64_t keys_ = 0;
};

}  // namespace firn::transfer
