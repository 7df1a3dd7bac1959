// SPDX-License-Identifier: Apache-2.0
//
// Writes a staged load into an embedded database, with one atomic bulk load for each keyspace.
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

  DirectoryLoad(StagedLoad& staged, Database& database) : staged_(staged), database_(database) {}

  Result<void> Run(const Progress& progress);

  // These describe a failure. The keyspaces before this index are complete.
  std::size_t finished_keyspaces() const { return finished_; }
  // Whether the next one may be complete too. Otherwise it is unchanged, like all later ones.
  bool is_in_doubt() const { return is_in_doubt_; }
  // Whether the database is certainly as it was before.
  bool is_unchanged() const { return written_keys_ == 0 && finished_ <= 1 && !is_in_doubt_; }
  std::string DescribeWritten() const;

 private:
  const StagedKeyspace& current() const { return staged_.keyspaces()[finished_]; }
  Result<void> Put(const Record& record);
  Result<void> BeginKeyspace();
  Result<void> FinishKeyspace();
  void AbandonKeyspace();

  StagedLoad& staged_;
  Database& database_;
  std::size_t finished_ = 0;  // Keyspaces.
  std::uint64_t written_keys_ = 0;
  bool is_in_doubt_ = false;

  // Of the current keyspace.
  Database keyspace_;
  std::optional<KeyspaceOptions> options_before_;  // Unset if the load created it.
  std::optional<BulkLoad> load_;
  std::uint64_t keys_ = 0;
};

}  // namespace firn::transfer
