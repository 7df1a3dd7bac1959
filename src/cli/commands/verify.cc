// SPDX-License-Identifier: Apache-2.0
//
// `firn verify` checks a whole database.
#include <cinttypes>
#include <cstdio>

#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/error_report.h"
#include "cli/common/path_kind.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/directory_opener.h"
#include "firn/database.h"

namespace firn::cli {

namespace {

Result<std::uint64_t> VerifyWithProgress(const Engine& engine, bool shows_progress) {
  std::uint64_t all = 0;
  for (const LevelInfo& level : engine.Levels()) {
    all += level.total_bytes;
  }
  const std::uint64_t before = engine.GetStatistics().table_bytes_read;
  const ProgressTicker ticker(stderr, shows_progress, "verifying", [&] {
    return WorkDone{.done = engine.GetStatistics().table_bytes_read - before, .all = all};
  });
  return engine.Verify();
}

// Opening replays the log, which checks it; Verify reads the tables.
int Verify(const std::string& path, const DirectoryOpener& opener, bool shows_progress) {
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
  const Result<std::uint64_t> verified = VerifyWithProgress(**engine, shows_progress);
  if (!verified) {
    return fail(verified.error());
  }
  std::uint64_t tables = 0;
  for (const LevelInfo& level : (*engine)->Levels()) {
    tables += level.tables.size();
  }
  std::printf(
      "%s: ok, %" PRIu64 " tables, %" PRIu64 " bytes of blocks read%s\n", directory.c_str(), tables,
      *verified,
      directory == path ? "" : "; the Raft log is not read: the node checks it at its start");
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
  const bool& progress = verify.Flag("--progress", "Show progress even without a terminal");
  verify.Run([&] { return Verify(directory, opener, progress); });
}

}  // namespace firn::cli
