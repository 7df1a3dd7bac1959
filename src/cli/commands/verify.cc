// SPDX-License-Identifier: Apache-2.0
//
// `firn verify` checks a whole database.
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
  const Result<std::shared_ptr<Engine>> engine = opener.OpenUnchanged(directory);
  if (!engine) {
    return fail(engine.error());
  }
  const Result<std::uint64_t> verified = (*engine)->Verify();
  if (!verified) {
    return fail(verified.error());
  }
  std::uint64_t tables = 0;
  for (const LevelInfo& level : (*engine)->Levels()) {
    tables += level.tables.size();
  }
  std::printf("%s: ok, %" PRIu64 " tables, %" PRIu64 " bytes of blocks read\n", directory.c_str(),
              tables, *verified);
  return kOk;
}

}  // namespace

void AddVerifyCommand(const Command& firn) {
  const Command verify = firn.Add("verify", "Verify all checksums of a database", R"(Examples:
  firn verify --data /var/lib/app

Reads every table block and the write-ahead log, without modifying anything. The database may be in
use. In a node's directory, it reads the store, but not the Raft log.)");
  const auto& directory = DirectoryArgument(verify, "Directory of a database or a node");
  const DirectoryOpener& opener = DirectoryOpener::AddTo(verify);
  verify.Run([&] { return Verify(directory, opener); });
}

}  // namespace firn::cli
