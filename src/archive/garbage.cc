// SPDX-License-Identifier: Apache-2.0
#include "archive/garbage.h"

#include <algorithm>
#include <utility>

#include "archive/archive_setup.h"
#include "archive/frames.h"
#include "archive/log_piece.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {
namespace {

// The names after `after` and before `end`.
struct NameRange {
  std::string_view prefix;
  std::string after;
  std::string end;
};

// Works page by page, and stops listing at the end of the range.
Result<void> DeleteUnused(ArchiveStore& store, Scheduler& scheduler, const Collection& collection,
                          NameRange range) {
  constexpr std::size_t kPageObjects = 1000;
  for (bool has_more = true; has_more;) {
    FIRN_TRY_ASSIGN(std::vector<ObjectInfo> page,
                    store.List(range.prefix, range.after, kPageObjects));
    has_more = page.size() == kPageObjects && page.back().name < range.end;
    range.after = has_more ? page.back().name : "";
    std::erase_if(page, [&](const ObjectInfo& object) {
      return object.name >= range.end || NumberAfter(range.prefix, object.name) == 0 ||
             std::ranges::binary_search(collection.in_use, object.name);
    });
    FIRN_TRY(ForEachInParallel(scheduler, kTransferLane.work, page.size(),
                               [&](std::size_t index) -> Result<void> {
                                 FIRN_TRY(collection.proceed());
                                 return store.Delete(page[index].name);
                               }));
  }
  return {};
}

}  // namespace

Result<void> AdvanceHorizon(ArchiveStore& store, ArchiveManifest& manifest, std::uint64_t limit,
                            UnixTime cutoff) {
  const std::uint64_t first = std::max(manifest.horizon, manifest.runs.front().first_manifest);
  if (first >= limit) {
    return {};
  }
  ArchiveManifest oldest{.number = first};
  FIRN_TRY_ASSIGN(const ArchiveManifest found,
                  LastManifestWhere(store, std::move(oldest), limit, [cutoff](const auto& base) {
                    return base.written_at <= cutoff;
                  }));
  if (found.number == first) {
    return {};
  }
  manifest.horizon = found.number;
  std::erase_if(manifest.runs, [&found](const auto& run) { return run.id < found.base->run; });
  std::erase_if(manifest.revived, [&found](const auto& it) { return it.manifest <= found.number; });
  return {};
}

// An older table is needed only if the manifest at the horizon names it, or a later one revives it.
Result<void> CollectGarbage(ArchiveStore& store, Scheduler& scheduler, Collection collection) {
  const std::uint64_t horizon = collection.committed.horizon;
  if (horizon == 0) {
    return {};
  }
  FIRN_TRY_ASSIGN(const ArchiveManifest oldest, ReadManifestWithBase(store, horizon));
  for (const ArchivedFile& file : oldest.base->files) {
    collection.in_use.push_back(file.object);
  }
  for (const ArchiveManifest::Revived& revived : collection.committed.revived) {
    collection.in_use.push_back(revived.object);
  }
  std::ranges::sort(collection.in_use);
  FIRN_TRY(DeleteUnused(store, scheduler, collection,
                        {kTablesPrefix, "", std::string(kTablesPrefix) + SortableNumber(horizon)}));
  // The piece before the first stays, because it may be the last of the run.
  FIRN_TRY(DeleteUnused(store, scheduler, collection,
                        {kLogPrefix, "", PieceObject(oldest.base->first_piece - 1)}));
  return DeleteUnused(store, scheduler, collection,
                      {kManifestPrefix, ManifestObject(horizon), ManifestObject(0)});
}

}  // namespace firn
