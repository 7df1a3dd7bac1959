// SPDX-License-Identifier: Apache-2.0
//
// `firn verify` checks a whole database that is not in use.
#include <cinttypes>
#include <cstdio>

#include "cli/command_line.h"
#include "cli/commands/commands.h"
#include "cli/error_report.h"
#include "cli/path_kind.h"
#include "firn/database.h"

namespace firn::cli {

namespace {

// Opening replays the log, which checks it; Verify reads the tables.
int Verify(const std::string& directory) {
  if (const Result<void> found = RequireSource(directory, PathKind::kDatabase); !found) {
    return Fail("verify", found.error());
  }
  Options options;
  options.read_only = true;
  options.create_if_missing = false;
  const Result<Database> database = Database::Open(directory, options);
  if (!database) {
    return Fail("verify", database.error());
  }
  const Result<std::uint64_t> verified = database->Verify();
  if (!verified) {
    return Fail("verify", verified.error());
  }
  std::uint64_t tables = 0;
  for (const LevelInfo& level : database->Levels()) {
    tables += level.tables.size();
  }
  std::printf("%s: ok, %" PRIu64 " tables, %" PRIu64 " bytes of blocks read\n", directory.c_str(),
              tables, *verified);
  return kOk;
}

}  // namespace

void AddVerifyCommand(const Command& firn) {
  const Command verify = firn.Add("verify", "Verify all checksums of a database", R"(Examples:
  firn verify /tmp/n1

Reads every table block and the write-ahead log, without modifying anything. If the database is in
use, verify a checkpoint of it instead.)");
  const auto& directory = verify.Required("DIR", "Database directory");
  verify.Run([&] { return Verify(directory); });
}

}  // namespace firn::cli
