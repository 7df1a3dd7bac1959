// SPDX-License-Identifier: Apache-2.0
//
// Finds in the write-ahead logs of LevelDB and RocksDB what those engines pass over in silence when
// they open a database. The engine itself replays the logs, and checks their checksums.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "firn/result.h"

namespace firn::cli {

struct SourceLogs {
  std::string gap;                 // Names a log that is torn or missing. Empty if there is none.
  std::set<std::string> prepared;  // Transactions that are neither committed nor rolled back.
  bool is_opaque = false;          // A log is compressed or too new, so `prepared` may be wrong.
};

// The names of the logs, oldest first.
Result<std::vector<std::string>> ListSourceLogs(const std::string& directory);

Result<SourceLogs> InspectSourceLogs(const std::string& database, const std::string& log_directory);

}  // namespace firn::cli
