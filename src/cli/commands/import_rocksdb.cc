// SPDX-License-Identifier: Apache-2.0
//
// `firn import rocksdb` copies a RocksDB database into a new Firn database, each column family into
// a keyspace.
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <vector>

#include "base/check.h"
#include "base/duration.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/import/import_job.h"
#include "cli/import/imported_database.h"
#include "cli/import/rocksdb_process.h"
#include "env/posix_descriptor.h"
#include "firn/database.h"

namespace firn::cli {
namespace {

struct RocksDBFlags {
  void Declare(const Command& command) {
    command
        .Bind("--ttl", ttl,
              "For DBWithTTL: seconds after which values expire (0: never) [as recorded]")
        .Check(NonNegative())
        .Duration();
    command.Bind("--family-ttl", family_ttls,
                 "The same for one column family, as NAME=SECONDS; repeatable");
    command.Bind("--no-ttl", choices.ignores_ttl, "Copy the stored bytes, even those of DBWithTTL")
        .Excludes({"--ttl", "--family-ttl"});
    command
        .Bind("--wide-columns", wide_columns,
              "Store entities as JSON, or only their default column")
        .Check(OneOf({"json", "base64", "default"}));
    command.Bind("--wal-dir", choices.log_directory, "Directory of the write-ahead log [DIR]")
        .Check(ExistingDirectory().Unlisted());
    command.Bind("--reorder", choices.reorders, "Copy keys that RocksDB sorts in reverse");
    command.Bind("--drop-timestamps", choices.drops_timestamps,
                 "Copy only the latest value of keys with timestamps");
    command.Bind("--drop-prepared", choices.drops_prepared,
                 "Leave out transactions that are prepared but not committed");
    command.Bind("--builtin-merge", choices.merges_with_builtins,
                 "A merge operator with a name such as max is RocksDB's own");
  }

  Result<RocksDBChoices> Read(const Command& command) const {
    using enum RocksDBChoices::WideColumns;
    RocksDBChoices result = choices;
    if (command.Has("--ttl")) {
      result.ttl = std::chrono::seconds(ttl);
    }
    for (const std::string_view pair : family_ttls) {
      const std::size_t equals = pair.rfind('=');
      const auto lifetime = ParseDuration(pair.substr(equals + 1), DurationSyntax::kSeconds,
                                          std::chrono::seconds(INT32_MAX));
      if (equals == std::string_view::npos || !lifetime || lifetime->count() % 1000 != 0) {
        return Error{ErrorCode::kInvalidArgument,
                     "--family-ttl " + std::string(pair) +
                         ": expected NAME=SECONDS, or a duration of whole seconds such as NAME=7d"};
      }
      result.family_ttls[std::string(pair.substr(0, equals))] =
          std::chrono::floor<std::chrono::seconds>(*lifetime);
    }
    result.wide_columns = wide_columns == "json"      ? kJson
                          : wide_columns == "base64"  ? kBase64
                          : wide_columns == "default" ? kDefault
                                                      : kUnchosen;
    return result;
  }

  RocksDBChoices choices;
  std::int32_t ttl = 0;
  std::vector<std::string> family_ttls;
  std::string wide_columns;
};

// A new directory gets its name once it is complete. An existing one may be a mount point, which
// cannot be replaced.
Result<void> ImportInto(ImportJob& import, const std::string& from, const std::string& to) {
  const auto fill = [&](Database& database) { return import.Fill(database); };
  FIRN_TRY_ASSIGN(const PathKind kind, RecognizePath(to));
  if (kind != PathKind::kMissing) {
    return CreateFilledDatabase(to, from, fill);
  }
  const std::string target = ResolvePath(to).string();
  FIRN_TRY_ASSIGN(const std::string staging, PrepareStaging(target));
  FIRN_TRY(CreateFilledDatabase(staging, from, fill));
  std::error_code error;
  std::filesystem::rename(staging, target, error);
  if (error) {
    return Error{ErrorCode::kIo,
                 "create " + to + ": " + error.message() + "; the new database is in " + staging};
  }
  return posix::SyncDirectoryAt(posix::ParentOf(target));
}

}  // namespace

void AddImportRocksDBCommand(const Command& parent) {
  const Command command = parent.Add("rocksdb", "Copy a RocksDB database", R"(Examples:
  firn import rocksdb /var/lib/app/db --to /var/lib/app/new
  firn import rocksdb people --to people.firn --wide-columns json

Copies each column family into a keyspace, and the default one into the database itself. DIR does
not change. Stop the application first, or import a checkpoint. Needs RocksDB's shared library, in
a release that can read the database. Reads all of DIR before it writes, and names what a copy would
lose and the flag that accepts it. A failed import leaves no database behind.

The library must be RocksDB 7.8 or later. It runs in a child process, so its crash only fails the
import. The import cannot run your own merge operators: first let your application apply all
operands with a full compaction.)");
  const auto& from = command.Required("DIR", "RocksDB directory");
  const auto& to = command.Required("--to", "Directory for the new database");
  const auto& library = command.Option("--library", "Path of librocksdb.so [the newest installed]");
  auto& rocksdb_flags = command.New<RocksDBFlags>();
  rocksdb_flags.Declare(command);
  const ImportFlags& flags = ImportFlags::AddTo(command);
  command.Run([&, command]() -> Result<int> {
    FIRN_TRY_ASSIGN(RocksDBChoices choices, rocksdb_flags.Read(command));
    FIRN_TRY(RequireSource(from, PathKind::kRocksDB));
    FIRN_TRY(RequireTarget(to));
    if (IsWithin(ResolvePath(to), ResolvePath(from))) {
      return Error{ErrorCode::kInvalidArgument, to + ": the target must be outside " + from};
    }
    RocksDBProcess source;
    FIRN_TRY(source.Start({library, from, std::move(choices)}, flags));
    ImportJob import(source, flags);
    FIRN_TRY(import.Check(from, to));
    FIRN_TRY(source.CheckUnrecordedTtl());
    FIRN_TRY(ImportInto(import, from, to));
    std::printf("%s%llu keys are in %s\n", import.report().c_str(), import.keys(), to.c_str());
    return kOk;
  });
}

}  // namespace firn::cli
