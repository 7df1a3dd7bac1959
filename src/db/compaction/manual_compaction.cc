// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/manual_compaction.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/strong_id.h"
#include "db/compaction/blob_codecs.h"
#include "db/compaction/job.h"
#include "db/compaction/plan_fitter.h"
#include "db/compaction/plan_runner.h"
#include "db/compaction/salvager.h"
#include "db/compaction/settling.h"
#include "db/tree/engine_setup.h"
#include "db/tree/tree.h"

namespace firn {
namespace {

// The part of the file that is garbage, from 0 to 1.
double GarbageShareOf(const Version& version, BlobFileId id) {
  const BlobFile* const blob = version.blobs().Find(id);
  return blob == nullptr ? 0
                         : static_cast<double>(blob->garbage_bytes()) /
                               static_cast<double>(blob->file->meta().bytes());
}

SequenceNumber NewestInLevel0(const Version& version) {
  const TableList& tables = version.tables(0);
  return tables.empty() ? SequenceNumber{} : tables.front()->meta().properties.largest_sequence;
}

bool HasMovableTableUpTo(const Version& version, SequenceNumber newest) {
  return std::ranges::any_of(MovableTables(version, 0), [newest](const auto& table) {
    return table->meta().properties.smallest_sequence <= newest;
  });
}

class ManualCompaction {
 public:
  explicit ManualCompaction(const ManualCompactionSetup& setup) : setup_(setup) {}

  Result<CompactionResult> Run(CompactionPlan plan) {
    const std::vector<BlobFileId> referenced = plan.referenced_blob_files();
    std::set<BlobFileId> blob_files(referenced.begin(), referenced.end());
    const PlanBounds bounds = plan.bounds();
    purges_ = plan.purges_blob_files;
    if (purges_) {
      control_.note_reference = [this](const Entry& entry) { codecs_.NoteReference(entry); };
    }
    FIRN_TRY(CompactTables(std::move(plan)));
    setup_.runner.DeleteInputs();
    // One job may drop values from the blob files that an earlier one has written.
    for (const auto& table :
         setup_.tree.version()->Overlapping(bounds.target_level, bounds.range)) {
      for (const BlobUse& use : table->meta().properties.blob_uses) {
        blob_files.insert(use.file);
      }
    }
    FIRN_TRY(RewriteBlobFiles({blob_files.begin(), blob_files.end()}));
    return sum_;
  }

 private:
  Result<void> CompactTables(CompactionPlan plan) {
    const PlanBounds bounds = plan.bounds();
    plan.has_steps = plan.may_have_steps();
    if (plan.kind != PlanKind::kByLevel &&
        setup_.engine.FreeBytes() >= SpaceNeededFor(plan, setup_.engine.options.table_bytes)) {
      FIRN_TRY_ASSIGN(const bool is_done, RunUnlessDamaged(std::move(plan)));
      if (is_done) {
        return {};
      }
    }
    plan = {};  // Unpin the input files.
    return RunByLevel(bounds.range, bounds.level, bounds.target_level);
  }

  // Returns false if the job found new damage.
  Result<bool> RunUnlessDamaged(CompactionPlan plan) {
    const std::vector<TableNumber> inputs = plan.input_numbers();
    Result<CompactionResult> result = setup_.runner.Run(std::move(plan), control_);
    if (result) {
      Add(sum_, *result);
    } else if (!setup_.salvager.NoteDamage(result.error(), inputs)) {
      return std::move(result).error();
    }
    return result.has_value();
  }

  Result<void> RunByLevel(const KeyRange& range, int level, int target_level) {
    FIRN_TRY(SalvageAll());
    // Tables that no job touches, or that only move, are rewritten last.
    std::vector<TableNumber> last;
    for (int each = level; each <= target_level; ++each) {
      for (const auto& table : setup_.tree.version()->Overlapping(each, range)) {
        last.push_back(table->meta().name.number);
      }
    }
    const SequenceNumber newest = NewestInLevel0(*setup_.tree.version());
    for (; level < target_level; ++level) {
      FIRN_TRY(MoveDown(level, range, newest));
    }
    for (const TableNumber number : last) {
      if (auto plan = PlanRewrite(*setup_.tree.version(), target_level, number)) {
        FIRN_TRY(RunOneJob(*std::exchange(plan, std::nullopt)));
      }
    }
    return {};
  }

  // Each job moves a table down or finds it damaged. Level-0 tables after `newest`
  // are not part of the request.
  Result<void> MoveDown(int level, const KeyRange& range, SequenceNumber newest) {
    bool is_retry = false;
    while (level > 0 || HasMovableTableUpTo(*setup_.tree.version(), newest)) {
      auto plan = PlanNextMove(*setup_.tree.version(), level, range);
      if (!plan) {
        break;
      }
      Result<void> moved = RunOneJob(*std::exchange(plan, std::nullopt));
      // If tombstones free less than PlanFitter has hoped, its next plan is smaller.
      if (!moved && (is_retry || moved.error().code != ErrorCode::kNoSpace)) {
        return moved;
      }
      is_retry = !moved;
    }
    return {};
  }

  Result<void> RunOneJob(CompactionPlan plan) {
    FIRN_TRY(RunUnlessDamaged(std::move(plan)));
    setup_.runner.DeleteInputs();
    return SalvageAll();
  }

  Result<void> SalvageAll() {
    for (int level = 0; level < kLevelCount; ++level) {
      while (std::optional<CompactionPlan> plan = setup_.salvager.Pick(level, level, {})) {
        FIRN_TRY(setup_.runner.Run(*std::exchange(plan, std::nullopt), control_));
        setup_.runner.DeleteInputs();
      }
    }
    return {};
  }

  // The files with the most garbage go first, and make room for the others. A damaged one stays.
  Result<void> RewriteBlobFiles(std::vector<BlobFileId> ids) {
    std::ranges::sort(ids, {}, [version = setup_.tree.version()](BlobFileId id) {
      return std::pair(-GarbageShareOf(*version, id), id);
    });
    Result<void> all;
    for (const BlobFileId id : ids) {
      const Result<void> result = RewriteIfDue(id);
      setup_.runner.DeleteInputs();
      if (result || result.error().code == ErrorCode::kCorruption) {
        continue;
      }
      if (result.error().code != ErrorCode::kNoSpace) {
        return result.error();
      }
      all = result;
    }
    return purges_ ? all : Result<void>();
  }

  // Whether the file has a damaged copy of its dictionary, or a format that is no longer wanted.
  Result<bool> NeedsNewCopy(const TableFile& blob_file) const {
    const DenseProperties& dense = blob_file.meta().properties.dense;
    if (dense != DenseProperties{} && !setup_.engine.UsesDenseBlocks()) {
      return true;
    }
    if (!dense.has_dictionary) {
      return false;
    }
    FIRN_TRY_ASSIGN(const TableSections sections, blob_file.ReadSections());
    return !sections.source->dictionary_check;
  }

  // Only if that neither holds up writers, nor fails for lack of space.
  bool Settles(const TableFile& blob_file, bool changes_codec) const {
    const EngineSetup& engine = setup_.engine;
    const std::uint64_t bytes_min = DenseBytesMin(engine.environment);
    const bool may_gain = changes_codec ? blob_file.meta().uncompressed_bytes() >= bytes_min
                                        : IsUnsettled(blob_file, bytes_min);
    return setup_.engine.UsesDenseBlocks() && may_gain && !control_.lacks_time() &&
           2 * blob_file.meta().bytes() <= engine.FreeBytes();
  }

  Result<void> RewriteIfDue(BlobFileId id) {
    constexpr double kGarbageShareMin = 0.05;
    CompactionPlan plan{.kind = PlanKind::kBlobRewrite, .blob_file = id};
    const std::shared_ptr<const Version> version = setup_.tree.version();
    bool settles = false;
    bool needs_new_copy = false;
    if (const BlobFile* const blob = version->blobs().Find(id); blob != nullptr && purges_) {
      FIRN_TRY_ASSIGN(plan.recompressed, codecs_.FindOutdated(*blob->file));
      FIRN_TRY_ASSIGN(needs_new_copy, NeedsNewCopy(*blob->file));
      settles = Settles(*blob->file, !plan.recompressed.empty());
    }
    const bool is_due = needs_new_copy || !plan.recompressed.empty() ||
                        GarbageShareOf(*version, id) > (purges_ ? 0 : kGarbageShareMin);
    plan.settling = !settles ? Settling::kNo : is_due ? Settling::kAlso : Settling::kOnly;
    if (is_due || settles) {
      FIRN_TRY_ASSIGN(const CompactionResult result, setup_.runner.Run(std::move(plan), control_));
      Add(sum_, result);
    }
    return {};
  }

  const ManualCompactionSetup& setup_;
  JobControl control_ = setup_.control;
  BlobCodecs codecs_{*setup_.engine.codecs, setup_.engine.options.compression};
  bool purges_ = false;
  CompactionResult sum_;
};

}  // namespace

Result<CompactionResult> RunManualCompaction(CompactionPlan plan,
                                             const ManualCompactionSetup& setup) {
  return ManualCompaction(setup).Run(std::move(plan));
}

}  // namespace firn
