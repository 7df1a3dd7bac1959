// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/missing_manifests.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "archive/format/archived_file.h"
#include "archive/format/frames.h"
#include "archive/format/log_piece.h"
#include "base/check.h"

namespace firn {
namespace {

Result<bool> HoldsArchivedData(ArchiveStore& store, std::string_view folder,
                               const std::string& name) {
  const std::uint64_t number = NumberAfter(folder, name);
  if (folder == kTablesPrefix) {
    return name.starts_with(std::string(folder) + SortableNumber(number) + "-");
  }
  if (name != PieceObject(number)) {
    return false;
  }
  const Result<PieceHeader> piece = ReadPieceHeader(store, number);
  if (HasDamage(piece)) {
    return true;
  }
  FIRN_TRY(piece);
  return !piece->IsOnlySeal();
}

// Returns the name of such an object, or "". Ignores those of other programs.
Result<std::string> FindArchivedData(ArchiveStore& store) {
  constexpr std::size_t kPageObjects = 1000;
  for (const std::string_view folder : {kTablesPrefix, kLogPrefix}) {
    // An archive's numbers have leading zeros, so the search ends before names such as dates.
    const std::string start = std::string(folder) + "0";
    for (std::string after = start; after.starts_with(start);) {
      FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> page, store.List(folder, after, kPageObjects));
      for (const ObjectInfo& object : page) {
        FIRN_TRY_ASSIGN(const bool holds_data, HoldsArchivedData(store, folder, object.name));
        if (holds_data) {
          return object.name;
        }
      }
      after = page.size() == kPageObjects ? page.back().name : "";
    }
  }
  return std::string();
}

}  // namespace

Result<std::optional<ArchiveManifest>> ReadManifestUnlessUnused(ArchiveStore& store) {
  FIRN_TRY_ASSIGN(std::optional<ArchiveManifest> newest, ReadNewestManifest(store));
  if (newest) {
    return newest;
  }
  FIRN_TRY_ASSIGN(const std::string object, FindArchivedData(store));
  if (object.empty()) {
    return newest;
  }
  FIRN_TRY_ASSIGN(newest, ReadNewestManifest(store));  // A writer may have started meanwhile.
  if (newest) {
    return newest;
  }
  return store.At(kManifestPrefix, {ErrorCode::kCorruption,
                                    "missing, although the archive has data such as " + object +
                                        ": finish copying the archive, or bring its manifests "
                                        "back. A new archive needs an empty prefix"});
}

}  // namespace firn
