// SPDX-License-Identifier: Apache-2.0
//
// Finds where an archive ends, and who has written that end. A survey reports damaged objects in
// its result, and does not fail because of them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"

namespace firn {

// Tells a directory's objects from those of a successor. A successor is any other writer that has
// claimed the archive later. The directory's own objects may vanish and return.
struct Authorship {
  std::uint64_t database_id = 0;
  std::vector<std::uint64_t> writers{};  // The directory's recent opens, oldest first.
  std::uint64_t log_end = 0;             // A successor's pieces start here or later.
};

struct ArchiveSurvey {
  const ArchiveBase* base() const {
    return manifest && manifest->base ? &*manifest->base : nullptr;
  }
  ArchiveManifest ManifestOrEmpty() const { return manifest.value_or(ArchiveManifest{}); }

  std::uint64_t newest_manifest = 0;          // The highest number in the store, or 0.
  std::optional<ArchiveManifest> manifest{};  // The newest manifest that is intact.
  std::uint64_t log_end = 0;  // All pieces that are known to have existed are below this number.
  std::optional<PieceHeader> last_piece{};  // Empty if that piece is missing or damaged.
  bool is_manifest_of_successor = false;
  bool is_piece_of_successor = false;
  std::optional<Error> manifest_damage{};  // Why the newest manifest cannot be read.
  std::optional<Error> piece_damage{};     // Why the last piece cannot be read.
};

// Fails with OfAnotherDatabase if the archive has another database id than `own`.
Result<ArchiveSurvey> SurveyArchive(ArchiveStore& store, const Authorship& own);
// Like SurveyArchive, for a writer that has claimed the archive. Also fails with TakenOver if it
// finds a successor.
Result<ArchiveSurvey> SurveyOwnArchive(ArchiveStore& store, const Authorship& own);

// Another writer was faster, and a later attempt may succeed.
Error Outrun(const ArchiveStore& store);
Error TakenOver(const ArchiveStore& store);
Error OfAnotherDatabase(const ArchiveStore& store);
// Whether the error is TakenOver or OfAnotherDatabase, or says that the directory is behind.
inline bool EndsArchiving(const Error& error) {
  return error.code == ErrorCode::kBusy || error.code == ErrorCode::kAlreadyExists;
}

}  // namespace firn
