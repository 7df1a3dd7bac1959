// SPDX-License-Identifier: Apache-2.0
#include "archive/claim.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

constexpr int kClaimAttemptsMax = 20;

Error Outrun(const ArchiveStore& store) {
  return {ErrorCode::kUnavailable, store.url() + ": another writer keeps writing to the archive"};
}

}  // namespace

Error TakenOver(const ArchiveStore& store) {
  return {ErrorCode::kBusy,
          store.url() +
              ": another writer has taken the archive over, so this database is no longer "
              "archived: give each database a prefix of its own. Reopening it takes the archive "
              "back"};
}

Error OfAnotherDatabase(const ArchiveStore& store) {
  return {ErrorCode::kAlreadyExists,
          store.url() +
              ": holds the archive of another database: choose an empty prefix, or open an empty "
              "directory to continue that database"};
}

Result<Claimed> Claim::Run() {
  if (!is_sealed_) {
    FIRN_TRY(store_.CheckConditionalPuts());
    FIRN_TRY(Seal());
    is_sealed_ = true;
  }
  FIRN_TRY_ASSIGN(ArchiveManifest manifest, WriteManifest());
  FIRN_TRY_ASSIGN(std::vector<ArchivedFile> reusable, FindReusable(manifest));
  return Claimed{std::move(manifest), *seal_, std::move(reusable)};
}

Result<std::optional<ArchiveManifest>> Claim::ReadNewest() {
  FIRN_TRY_ASSIGN(std::optional<ArchiveManifest> newest, ReadNewestManifest(store_));
  if (newest && newest->database_id != claimant_.database_id) {
    return OfAnotherDatabase(store_);
  }
  return newest;
}

// Keeps `seal_` after an error, because its put may have been applied.
Result<void> Claim::Seal() {
  FIRN_TRY_ASSIGN(const std::optional<ArchiveManifest> newest, ReadNewest());
  const ArchiveBase* const base = newest && newest->base ? &*newest->base : nullptr;
  std::uint64_t end = std::max(newest ? newest->epoch + 1 : 0, base ? base->pieces_end : 0);
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    if (!seal_) {
      FIRN_TRY_ASSIGN(end, FindLogEnd(store_, end));
      const std::optional<CommonState>& common = claimant_.record.common;
      const bool continues = common && base != nullptr && common->run == base->run &&
                             common->pieces_end == end &&
                             common->sequence == claimant_.state.sequence;
      seal_ = {.number = end,
               .writer = claimant_.writer,
               .run = continues ? base->run : end,
               .last = claimant_.state};
    }
    FIRN_TRY_ASSIGN(const bool is_own, store_.PutOnce(PieceObject(seal_->number), Encode(*seal_)));
    if (is_own) {
      return {};
    }
    seal_.reset();
  }
  return Outrun(store_);
}

Result<ArchiveManifest> Claim::WriteManifest() {
  for (int attempt = 0; attempt < kClaimAttemptsMax; ++attempt) {
    FIRN_TRY_ASSIGN(std::optional<ArchiveManifest> newest, ReadNewest());
    ArchiveManifest manifest = std::move(newest).value_or(ArchiveManifest{});
    if (manifest.epoch == seal_->number && manifest.writer == claimant_.writer) {
      return manifest;
    }
    if (manifest.epoch >= seal_->number) {
      return TakenOver(store_);
    }
    ++manifest.number;
    manifest.writer = claimant_.writer;
    manifest.epoch = seal_->number;
    manifest.database_id = claimant_.database_id;
    FIRN_TRY_ASSIGN(const bool is_own,
                    store_.PutOnce(ManifestObject(manifest.number), Encode(manifest)));
    if (is_own) {
      return manifest;
    }
  }
  return Outrun(store_);
}

// The previous writer may still be deleting what is older than the horizon.
Result<std::vector<ArchivedFile>> Claim::FindReusable(const ArchiveManifest& manifest) {
  const LocalRecord& record = claimant_.record;
  if (record.files.empty() || record.manifest < manifest.horizon) {
    return std::vector<ArchivedFile>();
  }
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> objects, store_.List(kTablesPrefix));
  std::vector<ArchivedFile> reusable = record.files;
  std::erase_if(reusable, [&objects](const ArchivedFile& file) {
    const auto found = std::ranges::lower_bound(objects, file.object, {}, &ObjectInfo::name);
    return found == objects.end() || found->name != file.object || found->bytes != file.bytes;
  });
  return reusable;
}

}  // namespace firn
