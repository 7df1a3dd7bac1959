// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/survey.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

Result<void> SurveyManifests(ArchiveStore& store, ArchiveSurvey& survey) {
  Result<std::optional<ArchiveManifest>> newest = ReadNewestManifest(store);
  if (!HasDamage(newest)) {
    FIRN_TRY_ASSIGN(survey.manifest, std::move(newest));
    survey.newest_manifest = survey.manifest ? survey.manifest->number : 0;
    return {};
  }
  survey.manifest_damage = newest.error();
  FIRN_TRY_ASSIGN(survey.newest_manifest, FindNewestManifest(store));
  if (auto intact = NewestIntactManifest(store, 1, survey.newest_manifest); !HasDamage(intact)) {
    FIRN_TRY_ASSIGN(survey.manifest, std::move(intact));
  }
  return {};
}

}  // namespace

Error Outrun(const ArchiveStore& store) {
  return {ErrorCode::kUnavailable,
          store.url() + ": another writer keeps writing to the archive: if that lasts, stop it"};
}

Error TakenOver(const ArchiveStore& store) {
  return {ErrorCode::kBusy,
          store.url() +
              ": another writer has taken the archive over, so this database is no longer "
              "archived: give each database a prefix of its own. Reopening it with the option "
              "archive_take_over takes the archive back"};
}

Error OfAnotherDatabase(const ArchiveStore& store) {
  return {ErrorCode::kAlreadyExists,
          store.url() +
              ": holds the archive of another database: choose an empty prefix, or open an empty "
              "directory to continue that database"};
}

Result<ArchiveSurvey> SurveyArchive(ArchiveStore& store, const Authorship& own) {
  const auto is_successor = [&own](std::uint64_t writer, std::uint64_t piece) {
    return piece >= own.log_end && std::ranges::count(own.writers, writer) == 0;
  };
  ArchiveSurvey survey{.log_end = own.log_end};
  FIRN_TRY(SurveyManifests(store, survey));
  if (const std::optional<ArchiveManifest>& manifest = survey.manifest) {
    if (manifest->database_id != own.database_id) {
      return OfAnotherDatabase(store);
    }
    survey.is_manifest_of_successor = is_successor(manifest->writer, manifest->epoch);
    survey.log_end = std::max(
        {own.log_end, manifest->epoch + 1, manifest->base ? manifest->base->pieces_end : 0});
  }
  FIRN_TRY_ASSIGN(survey.log_end, FindLogEnd(store, survey.log_end));
  if (survey.log_end == 1) {
    return survey;
  }
  if (Result<PieceHeader> last = ReadPieceHeader(store, survey.log_end - 1); !HasDamage(last)) {
    FIRN_TRY_ASSIGN(survey.last_piece, std::move(last));
    survey.is_piece_of_successor = is_successor(survey.last_piece->writer, survey.log_end - 1);
  } else {
    survey.piece_damage = last.error();
  }
  return survey;
}

Result<ArchiveSurvey> SurveyOwnArchive(ArchiveStore& store, const Authorship& own) {
  FIRN_TRY_ASSIGN(ArchiveSurvey survey, SurveyArchive(store, own));
  if (survey.is_manifest_of_successor || survey.is_piece_of_successor) {
    return TakenOver(store);
  }
  return survey;
}

}  // namespace firn
