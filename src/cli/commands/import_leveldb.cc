// SPDX-License-Identifier: Apache-2.0
//
// `firn import leveldb` migrates a LevelDB database to Firn. The new database replaces the old one
// only once it is complete, and the old one is kept next to it.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <vector>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/path_kind.h"
#include "cli/import/import_job.h"
#include "cli/import/imported_database.h"
#include "cli/import/leveldb_reader.h"
#include "cli/import/source_logs.h"
#include "db/directory/directory_format.h"
#include "db/directory/leveldb_guard.h"
#include "db/version/manifest.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "firn/database.h"

namespace firn::cli {
namespace {

namespace fs = std::filesystem;

class LevelDBSource final : public ImportSource {
 public:
  explicit LevelDBSource(LevelDBReader& reader) : reader_(reader) {}

  std::vector<SourceFamily> Families() const override { return {SourceFamily()}; }
  Result<void> ForEach(std::size_t /*family*/, const Visitor& visit) override {
    return reader_.ForEach([&](std::string_view key, std::string_view value) {
      return visit({.key = key, .value = value});
    });
  }

 private:
  LevelDBReader& reader_;
};

Result<std::uint64_t> Copy(LevelDBReader& old, const ImportFlags& flags, const std::string& from,
                           const std::string& to) {
  FIRN_TRY(RequireTarget(to));
  FIRN_TRY_ASSIGN(const SourceLogs logs, InspectSourceLogs(from, from));
  FIRN_TRY(flags.CheckComplete(logs));
  LevelDBSource source(old);
  ImportJob job(source, flags);
  FIRN_TRY(job.Check(from, to));
  FIRN_TRY(CreateFilledDatabase(to, from, [&](Database& database) -> Result<void> {
    FIRN_TRY(job.Fill(database));
    return LockOutLevelDB(*PosixFileSystem(), to);
  }));
  return job.keys();
}

// Returns an entry of the directory that LevelDB has not written, or "".
Result<std::string> FindOtherFile(const std::string& directory) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, PosixFileSystem()->List(directory));
  const auto other = std::ranges::find_if_not(names, [](const std::string& name) {
    return IsLevelDBDataFile(name) || ParseManifestName(name) || name == kCurrentFileName ||
           name == "LOCK" || name == "LOG" || name == "LOG.old" || name == "lost";
  });
  return other == names.end() ? "" : *other;
}

Result<int> ImportInPlace(LevelDBReader& old, const ImportFlags& flags,
                          const std::string& directory) {
  const std::string kept = directory + ".leveldb";
  std::error_code error;
  if (fs::exists(kept, error)) {
    return Error{ErrorCode::kAlreadyExists, kept + ": this path is needed for the old database"};
  }
  FIRN_TRY_ASSIGN(const std::string other, FindOtherFile(directory));
  FIRN_TRY_ASSIGN(const std::string staging, PrepareStaging(directory));
  FIRN_TRY_ASSIGN(const unsigned long long keys, Copy(old, flags, directory, staging));
  fs::rename(directory, kept, error);
  if (!error) {
    fs::rename(staging, directory, error);
  }
  if (error) {
    return Error{ErrorCode::kIo, "replace " + directory + ": " + error.message() +
                                     "; the new database is in " + staging};
  }
  // Otherwise a power loss could undo the renames, and with them all later writes.
  FIRN_TRY(posix::SyncDirectoryAt(posix::ParentOf(directory)));
  const std::string advice = other.empty() ? "delete them when all is well"
                                           : "along with other files such as " + other +
                                                 ": move back those that the program needs";
  std::printf("%llu keys are in %s; LevelDB's files are in %s, %s\n", keys, directory.c_str(),
              kept.c_str(), advice.c_str());
  return kOk;
}

}  // namespace

void AddImportLevelDBCommand(const Command& parent) {
  const Command command = parent.Add("leveldb", "Migrate a LevelDB database", R"(Examples:
  firn import leveldb /var/lib/app/db
  firn import leveldb /var/lib/app/db --to /var/lib/app/new

Copies all keys and values into a Firn database. Without --to, the new database replaces DIR and the
old one is kept as DIR.leveldb. Stop the application first. Afterwards, start it with
LD_PRELOAD=libfirn-leveldb.so to use Firn without code changes.

The import stops at a key or value beyond Firn's limits, and at a write-ahead log that is missing or
torn. It warns if the disk seems too small for a second copy. It cannot read a database that has a
custom comparator.)");
  const auto& from = command.Required("DIR", "LevelDB directory");
  const auto& to = command.Option("--to", "Directory for the new database");
  const ImportFlags& flags = ImportFlags::AddTo(command);
  command.Run([&]() -> Result<int> {
    FIRN_TRY(RejectCluster(from));  // The canonical path would no longer look like a URL.
    std::error_code error;
    // Canonicalize: "." cannot be renamed, and "x/" cannot take a suffix.
    const std::string directory = fs::weakly_canonical(from, error).string();
    if (error || directory.empty()) {
      return Error{ErrorCode::kInvalidArgument,
                   "\"" + from + "\": " + (error ? error.message() : "empty path")};
    }
    FIRN_TRY(RequireSource(directory, PathKind::kLevelDB));
    LevelDBReader old;
    FIRN_TRY(old.Open(directory));
    if (to.empty()) {
      return ImportInPlace(old, flags, directory);
    }
    FIRN_TRY_ASSIGN(const unsigned long long keys, Copy(old, flags, directory, to));
    std::printf("%llu keys are in %s\n", keys, to.c_str());
    return kOk;
  });
}

}  // namespace firn::cli
