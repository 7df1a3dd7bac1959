// SPDX-License-Identifier: Apache-2.0
//
// `firn import rocksdb` copies a RocksDB database into a new Firn database, each column family into
// a keyspace.
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/notation.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/import/imported_database.h"
#include "cli/import/rocksdb_reader.h"
#include "env/posix_descriptor.h"
#include "firn/database.h"

namespace firn::cli {
namespace {

class RocksDBImport {
 public:
  // `ttl` is set if the values are those of DBWithTTL.
  RocksDBImport(RocksDBReader& source, std::optional<std::chrono::seconds> ttl)
      : source_(source), ttl_(ttl) {}

  Result<void> Fill(Database& database) {
    for (std::size_t family = 0; family < source_.families().size(); ++family) {
      if (const std::string& name = source_.families()[family]; name == "default") {
        FIRN_TRY(CopyFamily(family, database));
      } else {
        FIRN_TRY_ASSIGN(Database keyspace, database.Keyspace(name));
        FIRN_TRY(CopyFamily(family, keyspace));
      }
    }
    return database.Close();
  }

  const std::string& report() const { return report_; }
  unsigned long long keys() const { return keys_; }

 private:
  Result<void> CopyFamily(std::size_t family, Database& target) {
    const std::string name = Quote(source_.families()[family]);
    FIRN_TRY_ASSIGN(BulkLoad load, target.BeginBulkLoad());
    std::string previous;
    std::uint64_t count = 0;
    FIRN_TRY(source_.ForEach(family, [&](std::string_view key, std::string_view value) {
      Result<void> put =
          count++ == 0 || key > previous
              ? Put(load, key, value)
              : Error{ErrorCode::kUnsupported,
                      "the comparator does not sort bytewise, and Firn has no other order"};
      if (!put) {
        return Result<void>(Error{put.error().code, "column family " + name + ", key " +
                                                        Quote(key) + ": " + put.error().context});
      }
      previous = key;
      return put;
    }));
    FIRN_TRY(load.Finish());
    keys_ += count;
    report_ += "column family " + name + ": " + std::to_string(count) + " keys\n";
    return {};
  }

  Result<void> Put(BulkLoad& load, std::string_view key, std::string_view value) const {
    if (!ttl_) {
      return load.Put(key, value);
    }
    // DBWithTTL appends the time of the write in seconds, and rejects any before May 2013.
    constexpr std::size_t kTimeBytes = 4;
    constexpr std::uint32_t kTimeMin = 1'368'146'402;
    const std::uint32_t written =
        value.size() < kTimeBytes ? 0
                                  : LoadLittle<std::uint32_t>(&value[value.size() - kTimeBytes]);
    if (written < kTimeMin) {
      return Error{ErrorCode::kInvalidArgument, "DBWithTTL did not write this value: omit --ttl"};
    }
    value.remove_suffix(kTimeBytes);
    const std::chrono::sys_seconds expires(std::chrono::seconds(written) + *ttl_);
    return ttl_->count() > 0 ? load.Put(key, value, expires) : load.Put(key, value);
  }

  static std::string Quote(std::string_view bytes) {
    constexpr std::size_t kShownBytes = 100;
    return "\"" + Write(Notation::kEscaped, bytes.substr(0, kShownBytes)) +
           (bytes.size() > kShownBytes ? "...\"" : "\"");
  }

  RocksDBReader& source_;
  const std::optional<std::chrono::seconds> ttl_;
  std::string report_;
  std::uint64_t keys_ = 0;
};

// A new directory gets its name once it is complete. An existing one may be a mount point, which
// cannot be replaced.
Result<void> ImportInto(RocksDBImport& import, const std::string& from, const std::string& to) {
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
  firn import rocksdb sessions --to sessions.firn --ttl 86400

Copies each column family into a keyspace, and the default one into the database itself. DIR does
not change. Stop the application first, or import a checkpoint. Needs RocksDB's shared library, in
a release that can read the database.)");
  const auto& from = command.Required("DIR", "RocksDB directory");
  const auto& to = command.Required("--to", "Directory for the new database");
  const auto& library = command.Option("--library", "Path of librocksdb.so [the newest installed]");
  const auto& ttl = command.Option<std::int32_t>(
      "--ttl", "For DBWithTTL: seconds after which values expire (0: never)", 0, NonNegative());
  command.Run([&, command]() -> Result<int> {
    FIRN_TRY(RequireSource(from, PathKind::kRocksDB));
    FIRN_TRY(RequireTarget(to));
    if (IsWithin(ResolvePath(to), ResolvePath(from))) {
      return Error{ErrorCode::kInvalidArgument, to + ": the target must be outside " + from};
    }
    FIRN_TRY_ASSIGN(RocksDBLibrary api, RocksDBLibrary::Load(library));
    RocksDBReader source(std::move(api));
    FIRN_TRY(source.Open(from));
    if (source.has_ttl() && !command.Has("--ttl")) {
      return Error{ErrorCode::kInvalidArgument,
                   from +
                       " was written through DBWithTTL: give the values' lifetime with "
                       "--ttl SECONDS, or --ttl 0 to keep them for ever"};
    }
    RocksDBImport import(
        source, command.Has("--ttl") ? std::optional(std::chrono::seconds(ttl)) : std::nullopt);
    FIRN_TRY(ImportInto(import, from, to));
    std::printf("%s%llu keys are in %s\n", import.report().c_str(), import.keys(), to.c_str());
    return kOk;
  });
}

}  // namespace firn::cli
