// SPDX-License-Identifier: Apache-2.0
//
// Tells which engine's files a directory holds, without changing it. LevelDB and RocksDB name their
// manifests and locks as Firn does, so a mistake would overwrite them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "env/file_system.h"

namespace firn {

enum class DirectoryFormat : std::uint8_t {
  kNone,
  kFirn,  // Also a damaged or partly created database.
  kLevelDB,
  kRocksDB,
};

// `names` is the directory's listing. Unrelated files make no difference.
DirectoryFormat FormatOf(FileSystem& files, const std::string& directory,
                         const std::vector<std::string>& names);

// Whether LevelDB gives this name to a table, a log or a temporary file.
bool IsLevelDBDataFile(std::string_view name);

// Whether the file is readable and begins with `prefix`.
bool FileStartsWith(FileSystem& files, const std::string& path, std::string_view prefix);

// Whether the file begins like one of Firn's manifests.
bool IsFirnManifest(FileSystem& files, const std::string& path);

}  // namespace firn
