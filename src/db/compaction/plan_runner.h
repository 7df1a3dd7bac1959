// SPDX-License-Identifier: Apache-2.0
//
// Runs a plan of any kind on the calling thread, installs its result in the tree, and reports it.
// Thread-safe for plans whose bounds do not conflict.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "db/compaction/blob_collector.h"
#include "db/compaction/job.h"
#include "db/compaction/phrase_chooser.h"
#include "db/compaction/plan.h"
#include "db/compaction/plan_fitter.h"
#include "db/tree/large_value_memory.h"
#include "env/parallel.h"
#include "firn/result.h"
#include "firn/statistics.h"

namespace firn {

class BackgroundError;
class CompactionPacer;
class EventLog;
class JobPhrases;
class Salvager;
class SnapshotList;
class SpaceReserve;
class Tree;
class WriteController;
struct EngineSetup;
struct WriteCounters;

// How a job shares the machine with other jobs. Any thread of the job may call these.
struct JobControl {
  // Whether there is disk space to run the plan in slices, and memory for a second one.
  std::function<bool(const CompactionPlan& plan)> can_split;
  // Borrows from the memory budget if it can lend that much. The runner returns the memory.
  std::function<bool(std::size_t bytes)> try_borrow;

  // The others may be null.

  CurrentWork priority{};                  // For helping threads.
  std::function<bool()> needs_priority{};  // See CompactionSetup.
  // Makes the job optional: while this is false, it rests and takes no helpers.
  std::function<bool()> must_hurry{};
  // While this is true, the job writes quick blocks, unless the disk needs dense ones.
  std::function<bool()> lacks_time{};
  // Once this is true, the job fails with kBusy.
  std::function<bool()> must_yield{};
  std::function<bool()> may_download{};  // See CompactionSetup.
  // Reports that the job is done with all keys below this one.
  std::function<void(const std::string& next_key)> after_step{};
  // For a job that a program waits for. In the units of TableMeta::quick_bytes.
  StepLimits steps{};
  // If space is short, separated values keep their operands, and the filter does not replace them.
  bool may_postpone_values = false;
  // If false, the job calls no merge operator, and leaves its outputs due for the filter.
  bool may_call_program = true;
  std::function<void(const Entry&)> note_reference{};  // See CompactionSetup.
};

class PlanRunner {
 public:
  struct Dependencies {
    const SnapshotList& snapshots;
    MemoryBudget& memory;
    SpaceReserve& reserve;
    WriteController& controller;
    const BackgroundError& background_error;
    WriteCounters& counters;
    EventLog& events;
    CompactionPacer& pacer;
    Salvager& salvager;
    StoredFilter filter;  // Null if the program has no filter.
  };
  PlanRunner(const EngineSetup& setup, Tree& tree, Dependencies uses);

  // Blocks until done. If space is short, it may compact fewer tables (plan_fitter.h). A plan of
  // kind kByLevel is not allowed. Fails with kCorruption for an input, kNoSpace, kIo, kReadOnly or
  // kClosed. A job that is cancelled counts with the bytes that it has read and written.
  // While IsFullInOutage, one with cold inputs fails with kUnavailable, at once or after a step.
  Result<CompactionResult> Run(CompactionPlan plan, const JobControl& control);
  // Call once no plan holds the inputs. Those that reads still use are left to a later call or
  // tick.
  void DeleteInputs();

  // See TableTier::is_full_in_outage.
  bool IsFullInOutage() const;
  // The memory that each thread of the job takes.
  std::size_t MemoryFor(const CompactionPlan& plan) const;
  // What the steps of running jobs have added to the tree, where narrowed inputs count in full. A
  // job counts growth before it installs it, and shrinkage afterwards.
  std::int64_t duplicated_bytes() const { return duplicated_bytes_; }

 private:
  // One call of Run, and its progress as of the last pause.
  struct Attempt {
    const JobControl& control;
    std::chrono::nanoseconds start;
    std::atomic<std::uint64_t> bytes_read{0};
    std::atomic<std::uint64_t> bytes_written{0};
  };

  Result<CompactionResult> TryRun(CompactionPlan plan, Attempt& attempt);
  Result<void> CheckRoomForRestOf(const std::vector<TableNumber>& inputs) const;
  void KeepPhrases(std::shared_ptr<const PhraseTable> phrases);
  Result<CompactionResult> RunOnTables(CompactionPlan plan, Attempt& attempt,
                                       std::shared_ptr<JobPhrases> phrases);
  void CountWork(const CompactionResult& result);
  Result<CompactionResult> MoveOrDrop(const CompactionPlan& plan);
  Result<CompactionResult> Rewrite(CompactionPlan plan, Attempt& attempt,
                                   std::shared_ptr<JobPhrases> phrases);
  Result<CompactionPlan> MakeRoomFor(CompactionPlan plan);
  bool HasRevisions() const;
  StepLimits StepLimitsFor(const CompactionPlan& plan, const JobControl& control) const;
  SequenceSharing SharingFor(const CompactionPlan& plan, const Version& version,
                             SequenceNumber sequence_max, bool may_scan) const;
  std::uint64_t RelocatedBytesMax() const;
  std::function<bool(std::uint64_t)> ValueSpaceFor(const CompactionPlan& plan) const;
  TableOutput::Setup OutputFor(const JobControl& control) const;
  Result<void> Pause(Attempt& attempt, const CompactionProgress& progress);
  bool MayBeDense(const CompactionPlan& plan) const;
  bool HasRoomForQuickTables() const;
  bool MustStayDense(const CompactionPlan& plan) const;
  std::uint64_t SpareBytesFor(const CompactionPlan& plan) const;
  std::shared_ptr<JobPhrases> PhrasesFor(const CompactionPlan& plan, const JobControl& control);
  TableOutput::Setup DenseOutputFor(const CompactionPlan& plan, const JobControl& control,
                                    std::shared_ptr<JobPhrases> phrases) const;
  std::size_t ReadMemoryBytes() const;
  std::size_t SlicesMax(const CompactionPlan& plan, const JobControl& control) const;
  HelperGate GateFor(const CompactionPlan& plan, const JobControl& control) const;

  const EngineSetup& setup_;
  Tree& tree_;
  const Dependencies uses_;
  const SequenceNumber last_at_open_;
  PlanFitter fitter_;
  BlobCollector blobs_;
  PhraseChooser chooser_;
  LargeValueMemory large_values_;
  std::atomic<std::int64_t> duplicated_bytes_{0};
  Mutex mutex_;
  // Outlives a settling job that is cancelled, so that the chooser need not train it again.
  std::shared_ptr<const PhraseTable> settling_phrases_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
