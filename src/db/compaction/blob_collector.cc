// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/blob_collector.h"

#include <algorithm>
#include <cstdint>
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

Result<void> BlobCollector::MakeRoom(std::uint64_t file_bytes) {
  const std::uint64_t need = file_bytes + kManifestEditBytes;
  if (setup_.FreeBytes() + reserve_.held_bytes() < need) {
    return Error{ErrorCode::kNoSpace, setup_.directory + ": rewriting a blob file needs " +
                                          std::to_string(need) + " bytes"};
  }
  reserve_.MakeRoom(need);
  return {};
}

Result<CompactionResult> BlobCollector::Collect(const CompactionPlan& plan) {
  std::uint64_t charged = 0;
  const auto pause = [this, &charged](std::uint64_t written) {
    written = std::max(written, charged);  // Both are estimates.
    return pacer_.Pause(written - std::exchange(charged, written));
  };
  const BlobRewriteSetup setup{.output = tree_.output_setup(),
                               .directory = setup_.directory,
                               .pause = pause,
                               .make_room = [this](std::uint64_t bytes) { return MakeRoom(bytes); },
                               .recompressed = plan.recompressed};
  FIRN_TRY_ASSIGN(CompactionOutcome outcome,
                  RewriteBlobFile(tree_.version(), plan.blob_file, setup));
  FIRN_TRY(tree_.Install({.edit = std::move(outcome.edit)}));
  return outcome.result;
}

}  // namespace firn
