// SPDX-License-Identifier: Apache-2.0
#include "db/repair/known_tables.h"

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/directory/directory.h"
#include "db/version/manifest.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/segment_reader.h"

namespace firn {
namespace {

// The newest edit that a segment of the log knows to be durable.
Result<ManifestPosition> NewestInLog(FileSystem& files, const std::string& directory,
                                     const std::vector<WalNumber>& segments) {
  ManifestPosition newest;
  for (const WalNumber segment : segments) {
    if (const auto reader = wal::SegmentReader::Open(files, directory, segment)) {
      newest = std::max(newest, reader->header().durable_manifest);
    } else if (reader.error().code != ErrorCode::kUnsupported) {  // It may be obsolete.
      return reader.error();
    }
  }
  return newest;
}

struct FoundManifest {
  ManifestPosition position;
  std::vector<VersionEdit> edits;
};

// Returns the newest manifest with at least one intact edit.
Result<std::optional<FoundManifest>> NewestManifest(FileSystem& files, const std::string& directory,
                                                    std::vector<ManifestNumber> numbers) {
  std::ranges::sort(numbers, std::greater());
  for (const ManifestNumber number : numbers) {
    FIRN_TRY_ASSIGN(const std::string bytes,
                    ReadWholeFile(files, JoinPath(directory, ManifestFileName(number))));
    Result<ManifestContent> content = ParseManifest(bytes, number);
    if (!content && content.error().code == ErrorCode::kUnsupported) {
      return std::move(content).error();
    }
    if (content && !content->edits.empty()) {
      return std::optional(
          FoundManifest{{number, content->edits.size()}, std::move(content->edits)});
    }
  }
  return std::optional<FoundManifest>();
}

// Returns the numbers of all tables that the edits add, and collects the deleted ones in `removed`.
std::unordered_set<TableNumber> TablesEverAdded(const std::vector<VersionEdit>& edits,
                                                std::unordered_set<TableNumber>& removed) {
  std::unordered_set<TableNumber> ever_added;
  for (const VersionEdit& edit : edits) {
    for (const VersionEdit::Removed& gone : edit.removed) {
      removed.insert(gone.table.number);
    }
    for (const VersionEdit::Added& added : edit.added) {
      removed.erase(added.table.name.number);  // Moved.
      ever_added.insert(added.table.name.number);
    }
  }
  return ever_added;
}

// Whether the files match the result of the edits. Without SUPER, this is the only evidence that no
// trailing edits are missing.
bool MatchesFiles(const VersionEdit& live, const std::unordered_set<TableNumber>& ever_added,
                  const std::vector<TableName>& files) {
  std::unordered_set<TableNumber> present;
  for (const TableName& table : files) {
    present.insert(table.number);
  }
  return std::ranges::all_of(present,
                             [&](TableNumber table) { return ever_added.contains(table); }) &&
         std::ranges::all_of(live.added, [&](const VersionEdit::Added& added) {
           return present.contains(added.table.name.number);
         });
}

}  // namespace

Result<KnownTables> FindKnownTables(FileSystem& files, const std::string& directory,
                                    const DirectoryListing& listing) {
  KnownTables known;
  std::optional<FoundManifest> found;
  const Result<SuperSlot> super = Superblock::Read(files, directory);
  if (super) {
    known.clean_end = super->clean_end;
    known.recorded_options = super->recorded_options;
    known.time = super->TimeToContinue();
    Result<ManifestContent> content = ReadManifest(files, directory, super->durable);
    if (content) {
      found = {{super->durable.manifest, content->edits.size()}, std::move(content->edits)};
    } else if (content.error().code != ErrorCode::kCorruption) {
      return std::move(content).error();
    } else {
      known.damage = content.error().context;
    }
  } else if (super.error().code == ErrorCode::kNotFound) {
    known.damage = JoinPath(directory, kSuperFileName) + ": missing";
  } else if (super.error().code == ErrorCode::kCorruption) {
    known.damage = super.error().context;
  } else {
    return super.error();
  }
  const bool from_super = found.has_value();
  if (!found) {
    FIRN_TRY_ASSIGN(found, NewestManifest(files, directory, listing.manifests));
  }
  if (!found) {
    return known;
  }
  FIRN_TRY_ASSIGN(const ManifestPosition in_log, NewestInLog(files, directory, listing.segments));
  const std::unordered_set<TableNumber> ever_added = TablesEverAdded(found->edits, known.removed);
  Result<VersionEdit> live = Combine(std::move(found->edits));
  if (!live) {
    known.damage = ManifestFileName(found->position.manifest) + ": " + live.error().context;
    return known;
  }
  known.live = *std::move(live);
  if (known.live.time && (!super || !super->time)) {
    known.time = known.live.time;
  }
  known.is_certain = in_log <= found->position &&
                     (from_super || MatchesFiles(known.live, ever_added, listing.tables));
  if (known.damage.empty() && !known.is_certain) {
    known.damage = ManifestFileName(found->position.manifest) + ": ends after " +
                   std::to_string(found->position.edit) +
                   " edits, but the log refers to later ones";
  }
  return known;
}

}  // namespace firn
