// SPDX-License-Identifier: Apache-2.0
//
// Migrates a LevelDB database to Firn. The new database replaces the old one only once it is
// complete, and the old one is kept next to it.
#include <leveldb/db.h>

#include <cstdio>
#include <filesystem>
#include <memory>

#include "base/check.h"
#include "cli/command_line.h"
#include "cli/paths.h"
#include "db/directory.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "firn/database.h"

namespace firn::cli {
namespace {

namespace fs = std::filesystem;

Result<std::unique_ptr<leveldb::DB>> OpenOld(const std::string& directory) {
  if (!HasLevelDBFiles(*PosixFileSystem(), directory)) {
    return Error{ErrorCode::kNotFound, directory + ": not a LevelDB database"};
  }
  leveldb::Options options;
  options.paranoid_checks = true;  // Report corruption instead of skipping it.
  leveldb::DB* opened = nullptr;
  const leveldb::Status status = leveldb::DB::Open(options, directory, &opened);
  if (!status.ok()) {
    const std::string text = status.ToString();
    const bool is_locked = text.find("/LOCK:") != std::string::npos;
    return Error{status.IsCorruption() ? ErrorCode::kCorruption
                 : is_locked           ? ErrorCode::kBusy
                                       : ErrorCode::kIo,
                 text};
  }
  return std::unique_ptr<leveldb::DB>(opened);
}

Result<std::uint64_t> Fill(Database& database, leveldb::DB& old) {
  FIRN_TRY_ASSIGN(BulkLoad load, database.BeginBulkLoad());
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  const std::unique_ptr<leveldb::Iterator> rows(old.NewIterator(options));
  std::uint64_t count = 0;
  for (rows->SeekToFirst(); rows->Valid(); rows->Next()) {
    FIRN_TRY(load.Put({rows->key().data(), rows->key().size()},
                      {rows->value().data(), rows->value().size()}));
    ++count;
  }
  if (!rows->status().ok()) {
    return Error{ErrorCode::kCorruption, rows->status().ToString()};
  }
  FIRN_TRY(load.Finish());
  FIRN_TRY(database.Close());
  return count;
}

// A failed copy removes the files it created.
Result<std::uint64_t> Copy(const std::string& from, const std::string& to) {
  FIRN_TRY_ASSIGN(const std::unique_ptr<leveldb::DB> old, OpenOld(from));
  const std::string resolved = ResolvePath(to).string();
  std::error_code ignored;
  const bool has_other_files = fs::exists(resolved, ignored) && !fs::is_empty(resolved, ignored);
  const auto owner = has_other_files ? std::nullopt : IntendedOwner(resolved, from);
  Result<std::uint64_t> copied = 0;
  {
    FIRN_TRY_ASSIGN(Database database, Database::Open(to, {.error_if_exists = true}));
    const Result<void> locked_out = LockOutLevelDB(*PosixFileSystem(), to);
    copied = locked_out ? Fill(database, *old) : locked_out.error();
  }
  if (!copied) {
    static_cast<void>(Database::Destroy(to).has_value());
    return copied;
  }
  FIRN_TRY(TransferOwnership(resolved, owner));
  return copied;
}

Result<int> ImportInPlace(const std::string& directory) {
  const std::string kept = directory + ".leveldb";
  const std::string staging = directory + ".importing";
  std::error_code error;
  if (fs::exists(kept, error)) {
    return Error{ErrorCode::kAlreadyExists, kept + ": this path is needed for the old database"};
  }
  fs::remove_all(staging, error);  // Left over from an interrupted import.
  FIRN_TRY_ASSIGN(const unsigned long long keys, Copy(directory, staging));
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
  std::printf("%llu keys are in %s; LevelDB's files are in %s, delete them when all is well\n",
              keys, directory.c_str(), kept.c_str());
  return kOk;
}

}  // namespace

void AddImportCommand(const Command& firn) {
  const Command parent = firn.Add("import", "Migrate a database from another engine", R"(Examples:
  firn import leveldb /var/lib/app/db
  firn import leveldb /var/lib/app/db --to /var/lib/app/new

Copies all keys and values into a Firn database. Without --to, the new database replaces DIR and the
old one is kept as DIR.leveldb. Stop the application first. Afterwards, start it with
LD_PRELOAD=libfirn-leveldb.so to use Firn without code changes.)");
  const Command command = parent.Add("leveldb", "Migrate a LevelDB database");
  const auto& from = command.Required("DIR", "LevelDB directory");
  const auto& to = command.Option("--to", "Directory for the new database");
  command.Run([&]() -> Result<int> {
    std::error_code error;
    // Canonicalize: "." cannot be renamed, and "x/" cannot take a suffix.
    const std::string directory = fs::weakly_canonical(from, error).string();
    if (error || directory.empty()) {
      return Error{ErrorCode::kInvalidArgument,
                   "\"" + from + "\": " + (error ? error.message() : "empty path")};
    }
    if (to.empty()) {
      return ImportInPlace(directory);
    }
    FIRN_TRY_ASSIGN(const unsigned long long keys, Copy(directory, to));
    std::printf("%llu keys are in %s\n", keys, to.c_str());
    return kOk;
  });
}

}  // namespace firn::cli
