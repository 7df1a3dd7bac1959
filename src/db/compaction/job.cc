// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/job.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "db/compaction/job_steps.h"
#include "db/compaction/plan_checks.h"
#include "db/compaction/run_scan.h"
#include "db/compaction/separated_values.h"
#include "db/compaction/slice_merge.h"
#include "db/compaction/slices.h"

namespace firn {
namespace {

class Job {
 public:
  Job(CompactionPlan plan, CompactionSetup setup) : setup_(std::move(setup)), inputs_(plan) {
    const SeparatedValues values(RunsOf(plan), setup_.version->blobs(),
                                 {.table_bytes = setup_.output.options.table_bytes,
                                  .relocated_bytes_max = setup_.relocated_bytes_max,
                                  .block_bytes = setup_.output.options.block_bytes,
                                  .returned_bytes_max = setup_.returned_bytes_max});
    has_steps_ = plan.has_steps;
    std::vector<Slice> slices =
        SlicesOf(std::move(plan), setup_.slices_max, setup_.output.options.table_bytes);
    FIRN_CHECK(slices.size() == 1 || setup_.steps.total_bytes == UINT64_MAX, slices.size());
    opened_ = std::move(slices.back().opened);
    MutexLock lock(mutex_);
    for (const Slice& slice : slices) {
      merges_.push_back(SliceMerge::Make(slice, SetupOf(merges_.size()), values));
    }
    queue_ = StepQueue(slices.size());
    setup_.version.reset();
  }

  Result<CompactionOutcome> Run() {
    const CompressionHelp& help = setup_.output.help;
    const auto merge = [this](std::size_t slice) { return Merge(slice); };
    const Result<void> merged =
        merges_.size() == 1
            ? merge(0)
            : ForEachInParallel(*help.scheduler, help.work, merges_.size(), merge, setup_.helpers);
    MutexLock lock(mutex_);
    Step last = queue_.TakeRest();
    if (!merged) {
      DeleteOutputs(last.outputs, setup_.output);
      return merged.error();
    }
    CompactionOutcome outcome{.edit = inputs_.Consume(std::move(last)), .result = result_};
    outcome.result.tables_merged += inputs_.consumed_tables();
    return outcome;
  }

 private:
  CompactionSetup SetupOf(std::size_t slice) {
    CompactionSetup setup = setup_;
    setup.pause = [this](const CompactionProgress& progress) -> Result<void> {
      FIRN_TRY(setup_.pause(progress));
      MutexLock lock(mutex_);
      return status_;
    };
    setup.install = [this, slice](VersionEdit outputs, const std::string& next_key) {
      {
        MutexLock lock(mutex_);
        queue_.Add(slice, {std::move(outputs), next_key}, /*ends_slice=*/false);
      }
      return InstallReadySteps();
    };
    return setup;
  }

  Result<void> Merge(std::size_t slice) {
    Result<SliceMerge::Outcome> outcome = std::exchange(merges_[slice], nullptr)->Run();
    {
      MutexLock lock(mutex_);
      if (outcome) {
        Add(result_, outcome->result);
        queue_.Add(slice, std::move(outcome->last_step), /*ends_slice=*/true);
      } else if (status_) {
        status_ = std::move(outcome).error();
      }
    }
    return InstallReadySteps();
  }

  // No slice waits for another: a thread that is installing also takes what becomes ready
  // meanwhile.
  Result<void> InstallReadySteps() {
    for (;;) {
      std::optional<Step> step;
      {
        MutexLock lock(mutex_);
        step = status_ && has_steps_ && !is_installing_ ? queue_.TakeReady() : std::nullopt;
        if (!step) {
          return status_;
        }
        is_installing_ = true;
      }
      const std::string next_key = *step->next_key;
      Result<void> installed = setup_.install(inputs_.Consume(*std::move(step)), next_key);
      MutexLock lock(mutex_);
      is_installing_ = false;
      if (status_) {
        status_ = std::move(installed);
      }
    }
  }

  CompactionSetup setup_;
  bool has_steps_ = false;
  JobInputs inputs_;  // For the thread that is installing.
  std::vector<std::shared_ptr<const Table>> opened_;
  std::vector<std::unique_ptr<SliceMerge>> merges_;  // A slice uses its own element.
  Mutex mutex_;
  StepQueue queue_ FIRN_GUARDED_BY(mutex_){0};
  bool is_installing_ FIRN_GUARDED_BY(mutex_) = false;
  CompactionResult result_ FIRN_GUARDED_BY(mutex_);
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
  FIRN_INVARIANT("I-C6", plan.kind != PlanKind::kByLevel);
  FIRN_INVARIANT("I-C1", std::ranges::is_sorted(setup.readers.sequences));
  const SequenceNumber applied_to = setup.output.range_deletes_applied_to;
  FIRN_INVARIANT("I-C7", applied_to <= setup.version->newest_range_tombstone(), applied_to,
                 setup.version->newest_range_tombstone());
  AssertPassesNoOlderTable(plan, *setup.version);
  Job job(std::move(plan), std::move(setup));
  return job.Run();
}

}  // namespace firn
