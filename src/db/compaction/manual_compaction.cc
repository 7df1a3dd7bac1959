// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/manual_compaction.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/strong_id.h"
#include "db/compaction/job.h"
#include "db/compaction/plan_fitter.h"
#include "db/compaction/plan_runner.h"
#include "db/compaction/salvager.h"
#include "db/tree/engine_setup.h"
#include "db/tree/tree.h"

namespace firn {
namespace {

std::vector<TableNumber> NumbersIn(const Version& version, int level, const KeyRange& range) {
  std::vector<TableNumber> numbers;
  for (const auto& table : version.Overlapping(level, range)) {
    numbers.push_back(table->meta().name.number);
  }
  return numbers;
}

bool IsWorthCollecting(const Version& version, BlobFileId id) {
  constexpr std::uint64_t kLiveBytesPerGarbageByteMax = 20;
  const BlobFile* const blob = version.blobs().Find(id);
  return blob != nullptr &&
         blob->garbage_bytes() * kLiveBytesPerGarbageByteMax >= blob->live_bytes();
}

class ManualCompaction {
 public:
  explicit ManualCompaction(const ManualCompactionSetup& setup) : setup_(setup) {}

  Result<CompactionResult> Run(CompactionPlan plan) {
    const std::vector<BlobFileId> blob_files = plan.referenced_blob_files();
    FIRN_TRY(CompactTables(std::move(plan)));
    setup_.runner.DeleteInputs();
    FIRN_TRY(CollectGarbage(blob_files));
    return sum_;
  }

 private:
  Result<void> CompactTables(CompactionPlan plan) {
    const PlanBounds bounds = plan.bounds();
    if (plan.kind != PlanKind::kInSteps &&
        setup_.engine.FreeBytes() >= SpaceNeededFor(plan, setup_.engine.options.table_bytes)) {
      FIRN_TRY_ASSIGN(const bool is_done, RunUnlessDamaged(std::move(plan)));
      if (is_done) {
        return {};
      }
    }
    plan = {};  // Unpin the input files.
    return RunInSteps(bounds.range, bounds.level, bounds.target_level);
  }

  // Returns false if the job found new damage.
  Result<bool> RunUnlessDamaged(CompactionPlan plan) {
    const std::vector<TableNumber> inputs = plan.input_numbers();
    Result<CompactionResult> result = setup_.runner.Run(std::move(plan), setup_.control);
    if (result) {
      Add(sum_, *result);
    } else if (!setup_.salvager.NoteDamage(result.error(), inputs)) {
      return std::move(result).error();
    }
    return result.has_value();
  }

  Result<void> RunInSteps(const KeyRange& range, int level, int target_level) {
    FIRN_TRY(SalvageAll());
    // Tables of the target level that no step touches are rewritten last.
    const std::vector<TableNumber> last = NumbersIn(*setup_.tree.version(), target_level, range);
    for (; level < target_level; ++level) {
      // Each step moves a table down or finds it damaged. Bound the steps in level 0, because
      // tables flushed later are not part of the request.
      std::size_t steps_left =
          level == 0 ? 2 * setup_.tree.version()->tables(0).size() + 1 : SIZE_MAX;
      for (; steps_left > 0; --steps_left) {
        auto plan = PlanStep(*setup_.tree.version(), level, range);
        if (!plan) {
          break;
        }
        FIRN_TRY(RunStep(*std::exchange(plan, std::nullopt)));
      }
    }
    for (const TableNumber number : last) {
      if (auto plan = PlanRewrite(*setup_.tree.version(), target_level, number)) {
        FIRN_TRY(RunStep(*std::exchange(plan, std::nullopt)));
      }
    }
    return {};
  }

  Result<void> RunStep(CompactionPlan plan) {
    FIRN_TRY(RunUnlessDamaged(std::move(plan)));
    setup_.runner.DeleteInputs();
    return SalvageAll();
  }

  Result<void> SalvageAll() {
    for (int level = 0; level < kLevelCount; ++level) {
      while (std::optional<CompactionPlan> plan = setup_.salvager.Pick(level, level, {})) {
        FIRN_TRY(setup_.runner.Run(*std::exchange(plan, std::nullopt), setup_.control));
        setup_.runner.DeleteInputs();
      }
    }
    return {};
  }

  // A file that is damaged, or does not fit, stays as it is.
  Result<void> CollectGarbage(const std::vector<BlobFileId>& blob_files) {
    for (const BlobFileId id : blob_files) {
      if (!IsWorthCollecting(*setup_.tree.version(), id)) {
        continue;
      }
      const Result<CompactionResult> result =
          setup_.runner.Run({.kind = PlanKind::kBlobRewrite, .blob_file = id}, setup_.control);
      if (result) {
        Add(sum_, *result);
      } else if (result.error().code != ErrorCode::kCorruption &&
                 result.error().code != ErrorCode::kNoSpace) {
        return result.error();
      }
      setup_.runner.DeleteInputs();
    }
    return {};
  }

  const ManualCompactionSetup& setup_;
  CompactionResult sum_;
};

}  // namespace

Result<CompactionResult> RunManualCompaction(CompactionPlan plan,
                                             const ManualCompactionSetup& setup) {
  return ManualCompaction(setup).Run(std::move(plan));
}

}  // namespace firn
