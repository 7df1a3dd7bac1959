// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/expiry_race.h"

#include <optional>

#include "base/check.h"

namespace firn {

Result<bool> HasManifestExpired(ArchiveStore& store, std::uint64_t manifest) {
  const Result<std::optional<ArchiveManifest>> newest = ReadNewestManifest(store);
  if (HasDamage(newest)) {
    return false;
  }
  FIRN_TRY(newest);
  return newest->has_value() && (*newest)->horizon > manifest;
}

Error ExplainIfExpired(ArchiveStore& store, const RestorePlan& plan, const Error& error) {
  if (error.code != ErrorCode::kCorruption) {
    return error;
  }
  FIRN_TRY_ASSIGN(const bool has_expired, HasManifestExpired(store, plan.manifest.number));
  if (!has_expired) {
    return error;
  }
  Error expired = plan.target.CannotRestore(store, ": its objects expired during the restore: ");
  expired.context += plan.is_newest ? "try again, or raise the retention" : "choose a later moment";
  expired.code = plan.is_newest ? ErrorCode::kUnavailable : ErrorCode::kNotFound;
  return expired;
}

}  // namespace firn
