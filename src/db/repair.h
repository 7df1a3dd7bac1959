// SPDX-License-Identifier: Apache-2.0
//
// Repair: makes a new database of what can be read of a damaged one, which it only reads.
//
// Where SUPER and its manifest are whole, they say which tables count and in what order. Tables
// that pass every check are copied as they are; of the others each block that can be read is kept.
// Where that is lost, every table file that is there counts, and the newest version of each key
// wins by its sequence. Then comes the log, also behind damage (wal/log_salvage.h). The new
// database gets its SUPER last, and until then a file that says what it is.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

struct RepairRequest {
  std::shared_ptr<FileSystem> files;
  std::string from;
  std::string to;          // Must not exist, or be empty.
  std::uint64_t seed = 0;  // Of table ids: random.
  // Called every few MiB with the bytes of tables that were read and that there are. An error ends
  // the repair with it.
  std::function<Result<void>(std::uint64_t read, std::uint64_t all)> on_progress = nullptr;
};

struct RepairReport {
  // What is missing in the new database, a sentence each: the file, where in it, which keys.
  std::vector<std::string> losses;
  std::uint64_t losses_not_listed = 0;  // Beyond the first thousand.
  // What was damaged and cost nothing, and what can't be known.
  std::vector<std::string> notes;
  std::uint64_t tables = 0;        // In the new database.
  std::uint64_t entries = 0;       // In them: versions of keys, tombstones included.
  std::uint64_t entries_lost = 0;  // Of those whose number is known.

  bool is_whole() const { return losses.empty(); }
};

// Blocks for as long as it takes to read everything once. Memory: tens of MiB. kNotFound: there is
// no database; kBusy: somebody has it open; kAlreadyExists: `to` holds something; kCorruption:
// nothing could be read; kUnsupported; kNoSpace, kIo. After an error nothing of `to` is left.
Result<RepairReport> Repair(const RepairRequest& request);

}  // namespace firn
