// SPDX-License-Identifier: Apache-2.0

#include "replica/snapshot/checkpoint_files.h"

#include <algorithm>
#include <memory>
#include <string>

#include "base/check.h"
#include "base/crc.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/table.h"

namespace firn {

Result<std::vector<ListedFile>> ListFiles(FileSystem& files, const std::string& directory) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(directory));
  std::vector<ListedFile> listing;
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(JoinPath(directory, name)));
    FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
    const std::uint64_t marked = std::min(size, kMarkBytes);
    FIRN_TRY_ASSIGN(const std::string end, ReadPart(*file, size - marked, marked));
    listing.push_back({.name = name, .size = size, .mark = Crc32c(end)});
  }
  return listing;
}

Result<std::string> ReadPart(const ReadableFile& file, std::uint64_t offset, std::uint64_t length) {
  std::string bytes(length, '\0');
  FIRN_TRY_ASSIGN(const std::size_t count, file.Read(offset, bytes));
  bytes.resize(count);
  return bytes;
}

Result<void> CheckTable(FileSystem& files, const std::string& directory, const std::string& name) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  if (!ParseTableName(name)) {
    return {};
  }
  FIRN_TRY_ASSIGN(
      const std::shared_ptr<const Table> table,
      Table::Open(files, JoinPath(directory, name), std::make_shared<BlockCache>(kCacheBytes)));
  FIRN_TRY(table->Verify());
  return {};
}

}  // namespace firn
