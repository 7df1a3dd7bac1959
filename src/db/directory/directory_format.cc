// SPDX-License-Identifier: Apache-2.0
#include "db/directory/directory_format.h"

#include <algorithm>

#include "db/directory/directory.h"
#include "db/directory/leveldb_guard.h"
#include "db/version/manifest.h"
#include "db/version/superblock.h"
#include "wal/wal_file_name.h"

namespace firn {
namespace {

// All of Firn's metadata files begin with this text.
constexpr std::string_view kMagicPrefix = "FIRN";

// Returns what follows the number in a name like "000012.log", or "" for other names.
std::string_view SuffixAfterNumber(std::string_view name) {
  constexpr std::size_t kDigitsMin = 6;
  const std::size_t end = name.find_first_not_of("0123456789");
  return end == std::string_view::npos || end < kDigitsMin ? "" : name.substr(end);
}

// The first slot stays empty or zero until the second write.
bool MayBeSuper(FileSystem& files, const std::string& path) {
  std::string head(kMagicPrefix.size(), '\0');
  const auto file = files.OpenReadable(path);
  return file && (*file)->Read(0, head) &&
         (head == kMagicPrefix || head.find_first_not_of('\0') == std::string::npos);
}

}  // namespace

bool IsLevelDBDataFile(std::string_view name) {
  const std::string_view suffix = SuffixAfterNumber(name);
  return suffix == ".ldb" || suffix == ".sst" || suffix == ".log" || suffix == ".dbtmp";
}

bool FileStartsWith(FileSystem& files, const std::string& path, std::string_view prefix) {
  std::string head(prefix.size(), '\0');
  const auto file = files.OpenReadable(path);
  return file && (*file)->Read(0, head).value_or(0) == head.size() && head == prefix;
}

bool IsFirnManifest(FileSystem& files, const std::string& path) {
  return FileStartsWith(files, path, kMagicPrefix);
}

// Tests the strongest evidence first, because LevelDB may have run in a Firn database.
DirectoryFormat FormatOf(FileSystem& files, const std::string& directory,
                         const std::vector<std::string>& names) {
  const auto any = [&names](const auto& holds) { return std::ranges::any_of(names, holds); };
  const auto has = [&names](std::string_view name) { return std::ranges::count(names, name) > 0; };
  const std::string super = JoinPath(directory, kSuperFileName);
  if (any([&](const std::string& name) {
        return ParseTableName(name) || ParseWalFileName(name) ||
               name == kUnfinishedRepairFileName ||
               (name == kSuperFileName && FileStartsWith(files, super, kMagicPrefix)) ||
               (ParseManifestName(name) && IsFirnManifest(files, JoinPath(directory, name)));
      })) {
    return DirectoryFormat::kFirn;
  }
  // A damaged LevelDB database may lack CURRENT. A date makes a name like that of its logs.
  const bool has_manifest =
      any([](const std::string& name) { return ParseManifestName(name).has_value(); });
  const bool has_data = any([has_manifest](const std::string& name) {
    const std::string_view suffix = SuffixAfterNumber(name);
    return suffix == ".ldb" || (has_manifest && (suffix == ".sst" || suffix == ".log"));
  });
  if (has_data || (has(kCurrentFileName) && HasForeignCurrent(files, directory))) {
    const bool has_options =
        any([](const std::string& name) { return name.starts_with("OPTIONS-"); });
    return has_options || has("IDENTITY") ? DirectoryFormat::kRocksDB : DirectoryFormat::kLevelDB;
  }
  const bool is_begun = (has(kSuperFileName) && MayBeSuper(files, super)) ||
                        has(kCurrentFileName) || has(kGuardDirectoryName) ||
                        (names.size() == 1 && has(kLockFileName));
  return is_begun ? DirectoryFormat::kFirn : DirectoryFormat::kNone;
}

}  // namespace firn
