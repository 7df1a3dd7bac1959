// SPDX-License-Identifier: Apache-2.0

#include "replica/snapshot/checkpoint_files.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/crc.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/table.h"
#include "sstable/table_sections.h"

namespace firn {

Result<std::shared_ptr<const ReadableFile>> CheckpointFiles::Open(const std::string& name) const {
  if (const auto table = cold.find(name); table != cold.end()) {
    return table->second;
  }
  FIRN_TRY_ASSIGN(std::shared_ptr<const ReadableFile> file,
                  disk->OpenReadable(JoinPath(directory, name)));
  return file;
}

Result<std::vector<ListedFile>> CheckpointFiles::List() const {
  FIRN_TRY_ASSIGN(std::vector<std::string> names, disk->List(directory));
  for (const auto& [name, file] : cold) {
    names.push_back(name);
  }
  std::ranges::sort(names);
  std::vector<ListedFile> listing;
  for (const std::string& name : names) {
    FIRN_TRY_ASSIGN(const auto file, Open(name));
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

Result<void> CheckpointFiles::Check(const std::string& name) const {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  if (!ParseTableName(name)) {
    return {};
  }
  FIRN_TRY_ASSIGN(const auto file, Open(name));
  FIRN_TRY_ASSIGN(
      TableSections sections,
      ReadTableSections({.name = name, .file = file}, std::make_shared<BlockCache>(kCacheBytes)));
  FIRN_TRY(Table::Make(std::move(sections))->Verify());
  return {};
}

}  // namespace firn
