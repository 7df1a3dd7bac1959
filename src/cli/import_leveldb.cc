// SPDX-License-Identifier: Apache-2.0
//
// Migrates a LevelDB database to Firn. The new database replaces the old one only once it is
// complete, and the old one is kept next to it.
#include <leveldb/db.h>

#include <cstdio>
#include <filesystem>
#include <memory>

#include "base/check.h"
#include "cli/commands.h"
#include "cli/places.h"
#include "env/posix_descriptor.h"
#include "firn/database.h"

namespace firn::cli {
namespace {

namespace fs = std::filesystem;

Result<std::unique_ptr<leveldb::DB>> OpenOld(const std::string& directory) {
  std::error_code ignored;
  if (!fs::exists(directory + "/CURRENT", ignored)) {
    return Error{ErrorCode::kNotFound, directory + ": no database of LevelDB in it"};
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
  const std::string place = PlaceOf(to).string();
  std::error_code ignored;
  const bool has_other_files = fs::exists(place, ignored) && !fs::is_empty(place, ignored);
  const auto owner = has_other_files ? std::nullopt : IntendedOwner(place, from);
  Result<std::uint64_t> copied = 0;
  {
    FIRN_TRY_ASSIGN(Database database, Database::Open(to, {.error_if_exists = true}));
    copied = Fill(database, *old);
  }
  if (!copied) {
    static_cast<void>(Database::Destroy(to).has_value());
    return copied;
  }
  FIRN_TRY(TransferOwnership(place, owner));
  return copied;
}

// Renames the old database to `kept` and moves the new one into its place.
Result<void> Exchange(const std::string& directory, const std::string& imported,
                      const std::string& kept) {
  std::error_code error;
  fs::rename(directory, kept, error);
  if (!error) {
    fs::rename(imported, directory, error);
  }
  return error ? Result<void>(Error{ErrorCode::kIo, directory + ": " + error.message() +
                                                        "; the new "
                                                        "database is " +
                                                        imported})
               : posix::SyncDirectoryAt(posix::ParentOf(directory));
}

}  // namespace

int ImportLevelDB(const std::string& from, const std::string& to) {
  std::error_code error;
  // Canonicalize: "." cannot be renamed, and "x/" cannot take a suffix.
  const std::string directory = fs::weakly_canonical(from, error).string();
  if (error || directory.empty()) {
    return Fail("import leveldb", {ErrorCode::kInvalidArgument,
                                   "\"" + from + "\": " + (error ? error.message() : "no name")});
  }
  const std::string kept = directory + ".leveldb";
  const std::string target = to.empty() ? directory + ".importing" : to;
  if (to.empty() && fs::exists(kept, error)) {
    return Fail("import leveldb",
                {ErrorCode::kAlreadyExists, kept + ": here the old database would be kept"});
  }
  if (to.empty()) {
    fs::remove_all(target, error);  // Left over from an interrupted import.
  }
  const Result<std::uint64_t> copied = Copy(directory, target);
  if (!copied) {
    return Fail("import leveldb", copied.error());
  }
  if (to.empty()) {
    if (const Result<void> exchanged = Exchange(directory, target, kept); !exchanged) {
      return Fail("import leveldb", exchanged.error());
    }
    std::printf("%llu keys are in %s; LevelDB's files are in %s, delete them when all is well\n",
                static_cast<unsigned long long>(*copied), directory.c_str(), kept.c_str());
  } else {
    std::printf("%llu keys are in %s\n", static_cast<unsigned long long>(*copied), target.c_str());
  }
  return kOk;
}

}  // namespace firn::cli
