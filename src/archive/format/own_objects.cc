// SPDX-License-Identifier: Apache-2.0
#include "archive/format/own_objects.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "archive/format/archive_manifest.h"
#include "archive/format/frames.h"
#include "archive/format/log_piece.h"
#include "base/check.h"
#include "db/version/table_meta.h"

namespace firn {
namespace {

struct NumberedFolder {
  std::string_view prefix;
  // No archive reaches 10^11 objects, so this digit is fixed. It excludes dates of 12 digits.
  char first_digit = '0';
};

constexpr std::array<NumberedFolder, 3> kNumberedFolders{
    {{kTablesPrefix, '0'}, {kLogPrefix, '0'}, {kManifestPrefix, '9'}}};

bool IsOwnName(const NumberedFolder& folder, std::string_view name) {
  std::string start = std::string(folder.prefix) + SortableNumber(NumberAfter(folder.prefix, name));
  if (start[folder.prefix.size()] != folder.first_digit ||
      start.size() != folder.prefix.size() + SortableNumber(0).size()) {
    return false;
  }
  if (folder.prefix != kTablesPrefix) {
    return name == start;
  }
  start += '-';
  start += std::to_string(NumberAfter(start, name)) + '-';
  return name.starts_with(start) && ParseTableName(name.substr(start.size()));
}

}  // namespace

Result<std::vector<ObjectInfo>> ListOwnObjects(std::string_view prefix, std::string_view after,
                                               std::size_t limit, const PageLister& list) {
  constexpr std::size_t kPageObjectsMax = 10'000;
  const auto* const folder = std::ranges::find_if(
      kNumberedFolders,
      [prefix](const NumberedFolder& it) { return prefix.starts_with(it.prefix); });
  if (folder == kNumberedFolders.end()) {
    return list(after, limit);
  }
  const std::string start = std::string(folder->prefix) + folder->first_digit;
  std::string position = std::max(start, std::string(after));
  std::vector<ObjectInfo> own;
  // Stops after the last possible own name, however many foreign ones follow.
  for (std::size_t count = std::min(limit, kPageObjectsMax);
       own.size() < limit && position.starts_with(start); count = kPageObjectsMax) {
    FIRN_TRY_ASSIGN(std::vector<ObjectInfo> page, list(position, count));
    position = page.size() == count ? page.back().name : "";
    for (ObjectInfo& object : page) {
      if (own.size() < limit && IsOwnName(*folder, object.name)) {
        own.push_back(std::move(object));
      }
    }
  }
  return own;
}

}  // namespace firn
