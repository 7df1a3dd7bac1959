// SPDX-License-Identifier: Apache-2.0
//
// Repair builds a new database from the readable parts of a damaged one, without modifying it.
//
// If SUPER and its manifest are intact, they define the live tables and their order. Tables that
// verify are copied; the others contribute their readable blocks. Without a manifest, all table
// files are used and each key's highest sequence wins. The log is replayed next, even past damage
// (wal/log_salvage.h). The new SUPER is written last; until then a marker file flags the directory
// as unfinished.
//
// The new database remembers that the original has had an archive key (I-A21). It gets no local
// record, because it may lack archived writes below its last sequence. So the original's archive
// refuses it as another database (I-A12).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/elapsed_time.h"
#include "env/file_system.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

struct RepairRequest {
  std::shared_ptr<FileSystem> files;
  std::string from;
  std::string to;          // Must not exist, or be empty.
  std::uint64_t seed = 0;  // Random seed for table IDs.
  // Called every few MiB with the table bytes read and the total. An error aborts the repair.
  std::function<Result<void>(std::uint64_t read, std::uint64_t all)> on_progress = nullptr;
  Options options{};  // For the tables that are rewritten.
  // Finds the time by which the keys of a node's store expire, in its replica state.
  std::function<std::optional<TimeRecord>(std::string_view state)> time_of_replica = nullptr;
};

struct RepairReport {
  // One sentence per loss, naming the file, offset and keys.
  std::vector<std::string> losses;
  std::uint64_t losses_not_listed = 0;  // Beyond the first thousand.
  // Damage that lost no data, and remaining uncertainties.
  std::vector<std::string> notes;
  std::uint64_t tables = 0;        // In the new database.
  std::uint64_t entries = 0;       // Versions in those tables, including tombstones.
  std::uint64_t entries_lost = 0;  // Counts only losses of known size.

  bool is_whole() const { return losses.empty(); }
};

// Blocks while it reads everything once, using tens of MiB. kNotFound: no database; kBusy: it is
// open; kAlreadyExists: `to` is not empty; kCorruption: nothing is readable; kUnsupported,
// kNoSpace, kIo. A failed repair deletes its output.
Result<RepairReport> Repair(const RepairRequest& request);

}  // namespace firn
