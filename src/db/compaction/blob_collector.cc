// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_collector.h"

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "db/compaction/blob_rewrite.h"
#include "db/compaction/compaction_pacer.h"
#include "db/compaction/plan_fitter.h"
#include "db/tree/engine_setup.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"

namespace firn {

Result<CompactionResult> BlobCollector::Collect(BlobFileId id) {
  std::shared_ptr<const Version> version = tree_.version();
  if (const BlobFile* const blob = version->blobs().Find(id)) {
    const std::uint64_t need = blob->live_bytes() + kManifestEditBytes;
    if (setup_.FreeBytes() + reserve_.held_bytes() < need) {
      return Error{ErrorCode::kNoSpace, setup_.directory + ": rewriting a blob file needs " +
                                            std::to_string(need) + " bytes"};
    }
    reserve_.MakeRoom(need);
  }
  std::uint64_t charged = 0;
  FIRN_TRY_ASSIGN(CompactionOutcome outcome,
                  RewriteBlobFile(std::move(version), id,
                                  {.output = tree_.output_setup(),
                                   .directory = setup_.directory,
                                   .pause = [this, &charged](std::uint64_t written) {
                                     return pacer_.Pause(written - std::exchange(charged, written));
                                   }}));
  FIRN_TRY(tree_.Install({.edit = std::move(outcome.edit)}));
  return outcome.result;
}

}  // namespace firn
