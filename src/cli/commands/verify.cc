// SPDX-License-Identifier: Apache-2.0
//
// `firn verify` checks a whole database that is not in use.
#include <cinttypes>
#include <cstdio>

#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/error_report.h"
#include "cli/common/path_kind.h"
#include "cli/store/directory_opener.h"
#include "firn/database.h"

namespace firn::cli {

namespace {

// Opening replays the log, which checks it; Verify reads the tables.
int Verify(const std::string& path, const DirectoryOpener& opener) {
  const Result<std::string> found = FindTables(path);
  if (!found) {
    return Fail("verify", found.error());
  }
  const std::string& directory = *found;
  const auto fail = [&](const Error& error) {
    return Fail(directory == path ? "verify" : "verify (node)", error);
  };
  Options options;
  options.read_only = true;
  options.create_if_missing = false;
  const Result<Database> database = opener.Open(directory, options);
  if (!database) {
    return fail(database.error());
  }
  const Result<std::uint64_t> verified = database->Verify();
  if (!verified) {
    return fail(verified.error());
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
use, verify a checkpoint of it instead. In a stopped node's directory, it reads the store, but not
the Raft log.)");
  const auto& directory = verify.Required("DIR", "Directory of a database or a stopped node");
  const DirectoryOpener& opener = DirectoryOpener::AddTo(verify);
  verify.Run([&] { return Verify(directory, opener); });
}

}  // namespace firn::cli
