// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "db/compaction/plan_checks.h"
#include "db/compaction/run_scan.h"
#include "db/compaction/separated_values.h"
#include "db/compaction/slice_merge.h"
#include "db/compaction/slices.h"

namespace firn {
namespace {

class Job {
 public:
  Job(CompactionPlan plan, CompactionSetup setup) : setup_(std::move(setup)), bounds_(plan) {
    const SeparatedValues values(RunsOf(plan), setup_.version->blobs(),
                                 {.table_bytes = setup_.output.options.table_bytes,
                                  .relocated_bytes_max = setup_.relocated_bytes_max,
                                  .block_bytes = setup_.output.options.block_bytes,
                                  .returned_bytes_max = setup_.returned_bytes_max});
    std::vector<Slice> slices =
        SlicesOf(plan, setup_.slices_max, setup_.output.options.table_bytes);
    plan.kind = slices.front().plan.kind;
    NoteInputs(plan);
    opened_ = std::move(slices.back().opened);
    MutexLock lock(mutex_);
    for (const Slice& slice : slices) {
      merges_.push_back(SliceMerge::Make(slice, SetupOf(merges_.size()), values));
      progress_.push_back({.upper = slice.upper});
    }
    outcomes_.resize(slices.size());
    setup_.version.reset();
  }

  Result<CompactionOutcome> Run() {
    const CompressionHelp& help = setup_.output.help;
    const auto merge = [this](std::size_t slice) { return Merge(slice); };
    const Result<void> merged =
        merges_.size() == 1
            ? merge(0)
            : ForEachInParallel(*help.scheduler, help.work, merges_.size(), merge, setup_.helpers);
    CompactionOutcome all;
    for (CompactionOutcome& outcome : outcomes_) {
      std::ranges::move(outcome.edit.added, std::back_inserter(all.edit.added));
      std::ranges::move(outcome.edit.removed, std::back_inserter(all.edit.removed));
      Add(all.result, outcome.result);
    }
    if (!merged) {
      DeleteOutputs(all.edit, setup_.output);
      return merged.error();
    }
    all.result.tables_merged += static_cast<std::uint64_t>(
        std::ranges::count(removed_, false, &VersionEdit::Removed::may_be_gone));
    all.edit.removed.insert(all.edit.removed.end(), removed_.begin(), removed_.end());
    bounds_.AssertCover(all.edit, released());
    return all;
  }

 private:
  // How far a slice has replaced the target level.
  struct Progress {
    std::optional<std::string> upper;
    std::optional<std::string> last_key{};

    bool is_complete() const { return last_key && upper == *last_key + '\0'; }
  };

  void NoteInputs(const CompactionPlan& plan) {
    for (const CompactionInput& input : plan.inputs) {
      if (input.level != plan.target_level || plan.ReplacedInParts().empty()) {
        for (const auto& table : input.tables) {
          removed_.push_back({.level = input.level, .table = table->meta().name});
        }
      }
    }
    for (const auto& table : plan.empty_tables) {
      removed_.push_back({.level = 0, .table = table->meta().name, .may_be_gone = true});
    }
  }

  CompactionSetup SetupOf(std::size_t slice) {
    CompactionSetup setup = setup_;
    setup.pause = [this](const CompactionProgress& progress) -> Result<void> {
      FIRN_TRY(setup_.pause(progress));
      MutexLock lock(mutex_);
      return status_;
    };
    setup.install = [this, slice](VersionEdit part, std::optional<std::string_view> last_key) {
      return Install(slice, std::move(part), std::string(*last_key));
    };
    return setup;
  }

  Result<void> Merge(std::size_t slice) {
    Result<CompactionOutcome> outcome = std::exchange(merges_[slice], nullptr)->Run();
    MutexLock lock(mutex_);
    if (outcome) {
      outcomes_[slice] = *std::move(outcome);
    } else if (status_) {
      status_ = std::move(outcome).error();
    }
    return status_;
  }

  Result<void> Install(std::size_t slice, VersionEdit part, std::string last_key) {
    bounds_.AssertCoverPart(part, released());
    const std::optional<std::string> done = DoneUpTo(slice, last_key);
    FIRN_TRY(setup_.install(std::move(part), done));
    MutexLock lock(mutex_);
    released_ = std::max(released_, done);
    progress_[slice].last_key = std::move(last_key);
    return {};
  }

  // The key up to which all slices are installed, once this one is up to `last_key`.
  std::optional<std::string> DoneUpTo(std::size_t slice, const std::string& last_key) {
    MutexLock lock(mutex_);
    std::optional<std::string> done;
    for (std::size_t i = 0; i < progress_.size(); ++i) {
      const Progress progress{progress_[i].upper, i == slice ? last_key : progress_[i].last_key};
      done = progress.last_key ? progress.last_key : done;
      if (!progress.is_complete()) {
        break;
      }
    }
    return done;
  }

  std::optional<std::string> released() {
    MutexLock lock(mutex_);
    return released_;
  }

  CompactionSetup setup_;
  const OutputBounds bounds_;
  std::vector<VersionEdit::Removed> removed_;  // By the last edit.
  std::vector<std::shared_ptr<const Table>> opened_;
  // A slice uses its own element of these two.
  std::vector<std::unique_ptr<SliceMerge>> merges_;
  std::vector<CompactionOutcome> outcomes_;
  Mutex mutex_;
  std::vector<Progress> progress_ FIRN_GUARDED_BY(mutex_);
  // Other jobs may use the target level up to this key.
  std::optional<std::string> released_ FIRN_GUARDED_BY(mutex_);
  Result<void> status_ FIRN_GUARDED_BY(mutex_);  // The first failure.
};

}  // namespace

void Add(CompactionResult& sum, const CompactionResult& more) {
  sum.tables_merged += more.tables_merged;
  sum.tables_written += more.tables_written;
  sum.tables_moved += more.tables_moved;
  sum.entries_dropped += more.entries_dropped;
  sum.bytes_read += more.bytes_read;
  sum.bytes_written += more.bytes_written;
}

void DeleteOutputs(const VersionEdit& edit, const TableOutput::Setup& output) {
  for (const VersionEdit::Added& added : edit.added) {
    static_cast<void>(output.files.Delete(output.tables.PathOf(added.table.name)));
  }
}

Result<CompactionOutcome> RunCompaction(CompactionPlan plan, CompactionSetup setup) {
  FIRN_INVARIANT("I-C6", plan.kind != PlanKind::kInSteps);
  FIRN_INVARIANT("I-C1", std::ranges::is_sorted(setup.readers.sequences));
  const SequenceNumber applied_to = setup.output.range_deletes_applied_to;
  FIRN_INVARIANT("I-C7", applied_to <= setup.version->newest_range_tombstone(), applied_to,
                 setup.version->newest_range_tombstone());
  AssertPassesNoOlderTable(plan, *setup.version);
  Job job(std::move(plan), std::move(setup));
  return job.Run();
}

}  // namespace firn
