// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/plan_runner.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/epoch.h"
#include "base/text/byte_size.h"
#include "db/compaction/compaction_pacer.h"
#include "db/compaction/job_phrases.h"
#include "db/compaction/plan_checks.h"
#include "db/compaction/salvager.h"
#include "db/compaction/settling.h"
#include "db/compaction/slice_merge.h"
#include "db/compaction/write_controller.h"
#include "db/read/operand_search.h"
#include "db/tree/background_error.h"
#include "db/tree/counters.h"
#include "db/tree/engine_setup.h"
#include "db/tree/event_log.h"
#include "db/tree/memory_budget.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"
#include "db/version/disk_shares.h"

namespace firn {
namespace {

// Adds to `all` how much the steps of one job grow the tree, until the job ends. Thread-safe.
class InstalledSteps {
 public:
  explicit InstalledSteps(std::atomic<std::int64_t>& all) : all_(all) {}
  ~InstalledSteps() { all_ -= bytes_; }
  InstalledSteps(const InstalledSteps&) = delete;
  InstalledSteps& operator=(const InstalledSteps&) = delete;

  static std::int64_t GrowthBy(const VersionEdit& step, const Version& before) {
    std::int64_t bytes = 0;
    for (const VersionEdit::Added& added : step.added) {
      if (!added.table.name.is_blob_file()) {
        bytes += static_cast<std::int64_t>(added.table.uncompressed_bytes());
      }
    }
    before.ForEachTable([&](int, const TableMeta& table) {
      if (std::ranges::count(step.removed, table.name, &VersionEdit::Removed::table) > 0) {
        bytes -= static_cast<std::int64_t>(table.uncompressed_bytes());
      }
    });
    return bytes;
  }
  void Add(std::int64_t bytes) {
    bytes_ += bytes;
    all_ += bytes;
  }

 private:
  std::atomic<std::int64_t>& all_;
  std::atomic<std::int64_t> bytes_{0};
};

Result<void> YieldIfAsked(const JobControl& control) {
  if (control.must_yield && control.must_yield()) {
    return Error{ErrorCode::kBusy, "the compaction has yielded to a more urgent one"};
  }
  return {};
}

std::function<bool(std::string_view)> OperandSearchAbove(const CompactionPlan& plan,
                                                         const Tree& tree) {
  return [&tree, inputs = plan.input_numbers(),
          target_level = std::max(1, plan.target_level)](std::string_view key) {
    return HasOperandAbove(*tree.view().Get(), key, target_level, inputs);
  };
}

Error NoRoomForColdInputs() {
  return {ErrorCode::kUnavailable,
          "the compaction needs cold tables, but uploads fail and the directory is at its local "
          "limit: restore access to the store"};
}

}  // namespace

PlanRunner::PlanRunner(const EngineSetup& setup, Tree& tree, Dependencies uses)
    : setup_(setup),
      tree_(tree),
      uses_(std::move(uses)),
      last_at_open_(tree.ReadableSequence()),
      fitter_(setup.options.table_bytes),
      blobs_(setup, tree, uses_.reserve),
      chooser_(setup, tree, uses_.memory),
      large_values_(uses_.memory, setup.scheduler()) {}

Result<CompactionResult> PlanRunner::Run(CompactionPlan plan, const JobControl& control) {
  FIRN_TRY(uses_.background_error.CheckWritable());
  if (IsFullInOutage() && ReadsColdFile(plan, *tree_.version())) {
    return NoRoomForColdInputs();
  }
  Attempt attempt{.control = control, .start = setup_.Now()};
  const bool settles = plan.settling != Settling::kNo;
  Result<CompactionResult> result = TryRun(std::move(plan), attempt);
  uses_.memory.packing()->ResetPeak();
  if (result) {
    if (settles) {
      KeepPhrases(nullptr);
    }
    return result;
  }
  CountWork({.bytes_read = attempt.bytes_read, .bytes_written = attempt.bytes_written});
  if (result.error().code == ErrorCode::kBusy || result.error().code == ErrorCode::kClosed) {
    Add(uses_.counters.compactions, 1);
    uses_.events.Report({.kind = Event::Kind::kMerged,
                         .text = "cancelled with " + text::SizeInMebibytes(attempt.bytes_written) +
                                 " written: " + result.error().context,
                         .bytes = attempt.bytes_written,
                         .took = setup_.Now() - attempt.start});
  }
  return result;
}

bool PlanRunner::IsFullInOutage() const {
  const TableTier* const tier = tree_.tables().tier();
  return tier != nullptr && tier->is_full_in_outage();
}

// An input may be evicted while its job runs. Those that the job has consumed do not count.
Result<void> PlanRunner::CheckRoomForRestOf(const std::vector<TableNumber>& inputs) const {
  const auto is_cold_input = [&inputs](const auto& file) {
    return std::ranges::count(inputs, file->meta().name.number) > 0 &&
           file->place() == TablePlace::kCold;
  };
  if (IsFullInOutage() && std::ranges::any_of(tree_.version()->AllFiles(), is_cold_input)) {
    return NoRoomForColdInputs();
  }
  return {};
}

void PlanRunner::KeepPhrases(std::shared_ptr<const PhraseTable> phrases) {
  MutexLock lock(mutex_);
  settling_phrases_ = std::move(phrases);
}

Result<CompactionResult> PlanRunner::TryRun(CompactionPlan plan, Attempt& attempt) {
  const JobControl& control = attempt.control;
  if (plan.kind == PlanKind::kBlobRewrite) {  // Counts only with its bytes, and is no event.
    const auto pause = [&](std::uint64_t bytes) {
      return Pause(attempt, {.bytes_written = bytes});
    };
    FIRN_TRY_ASSIGN(const CompactionResult collected,
                    blobs_.Collect(plan, OutputFor(control), pause));
    CountWork(collected);
    return collected;
  }
  std::shared_ptr<JobPhrases> phrases;
  if (plan.settling == Settling::kOnly) {
    phrases = PhrasesFor(plan, control);
    FIRN_TRY_ASSIGN(const DenseChoice choice, phrases->ChoiceForAll());
    KeepPhrases(choice.phrases);
    if (choice.phrases == nullptr && !choice.may_pack && !choice.has_zstd_blocks) {
      const TableList& tables = plan.inputs.front().tables;
      for (const auto& table : tables) {
        table->MarkSettled();
      }
      if (choice.has_sample) {
        const auto weight_of = [](const auto& table) { return table->meta().weight(); };
        MarkSettledWithAlike(*std::ranges::max(tables, {}, weight_of), *tree_.version());
      }
      return CompactionResult{};
    }
  }
  uses_.reserve.MakeRoom(kManifestEditBytes);
  FIRN_TRY_ASSIGN(const CompactionResult result,
                  RunOnTables(std::move(plan), attempt, std::move(phrases)));
  Add(uses_.counters.compactions, 1);
  CountWork(result);
  uses_.events.Report({.kind = Event::Kind::kMerged,
                       .text = std::to_string(result.tables_merged) + " tables into " +
                               std::to_string(result.tables_written) + ", " +
                               text::SizeInMebibytes(result.bytes_written) + " written, " +
                               std::to_string(result.tables_moved) + " trivially moved",
                       .bytes = result.bytes_written,
                       .took = setup_.Now() - attempt.start});
  return result;
}

Result<CompactionResult> PlanRunner::RunOnTables(CompactionPlan plan, Attempt& attempt,
                                                 std::shared_ptr<JobPhrases> phrases) {
  if (plan.kind == PlanKind::kSalvage) {
    return uses_.salvager.Run(plan, OutputFor(attempt.control), [&] { return Pause(attempt, {}); });
  }
  if (plan.kind == PlanKind::kTrivialMove || plan.kind == PlanKind::kDeleteOnly) {
    return MoveOrDrop(plan);
  }
  FIRN_TRY_ASSIGN(CompactionPlan fitted, MakeRoomFor(std::move(plan)));
  if (phrases == nullptr && (MayBeDense(fitted) || MustStayDense(fitted))) {
    phrases = PhrasesFor(fitted, attempt.control);
  }
  return Rewrite(std::move(fitted), attempt, std::move(phrases));
}

void PlanRunner::CountWork(const CompactionResult& result) {
  Add(uses_.counters.compaction_bytes_read, result.bytes_read);
  Add(uses_.counters.compaction_bytes_written, result.bytes_written);
  Add(uses_.counters.compaction_entries_dropped, result.entries_dropped);
}

// The previous View releases the inputs when its last read ends.
void PlanRunner::DeleteInputs() {
  CollectEpochs();
  tree_.DeleteRemoved();
}

Result<CompactionResult> PlanRunner::MoveOrDrop(const CompactionPlan& plan) {
  AssertPassesNoOlderTable(plan, *tree_.version());
  TreeChange change;
  CompactionResult result;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      change.edit.removed.push_back({.level = input.level, .table = table->meta().name});
      if (plan.kind == PlanKind::kDeleteOnly) {
        result.entries_dropped += table->meta().properties.entry_count;
      } else {
        change.edit.added.push_back({.level = plan.target_level, .table = table->meta()});
        ++result.tables_moved;
      }
    }
  }
  FIRN_TRY(tree_.Install(change));
  return result;
}

Result<CompactionPlan> PlanRunner::MakeRoomFor(CompactionPlan plan) {
  plan.has_steps = plan.may_have_steps();
  FIRN_TRY_ASSIGN(std::uint64_t free, setup_.files().FreeBytes(setup_.directory));
  free += uses_.reserve.held_bytes();
  PlanFitter::Fitted fitted =
      fitter_.Fit(std::move(plan), *tree_.version(),
                  {.free_bytes = free, .is_nearly_full = uses_.reserve.is_nearly_full()});
  switch (fitted.verdict) {
    case PlanFitter::Verdict::kRun: uses_.reserve.MakeRoom(fitted.bytes); break;
    case PlanFitter::Verdict::kRunOnReserve: uses_.reserve.Release(); break;
    case PlanFitter::Verdict::kNoSpace:
      return Error{ErrorCode::kNoSpace, setup_.directory + ": a compaction needs " +
                                            std::to_string(fitted.bytes) + " bytes, " +
                                            std::to_string(free) + " are free"};
  }
  return std::move(fitted.plan);
}

Result<CompactionResult> PlanRunner::Rewrite(CompactionPlan plan, Attempt& attempt,
                                             std::shared_ptr<JobPhrases> phrases) {
  const JobControl& control = attempt.control;
  const auto start = setup_.Now();
  const UnixTime now = tree_.DroppableUpTo();
  const LiveSnapshots readers = uses_.snapshots.CurrentSnapshots();
  // Before the version, so that a bulk load that ends meanwhile is in one of the two (I-C14).
  const SequenceNumber shared_max =
      std::min(readers.sequences.front(), uses_.snapshots.BeforeBulkLoads());
  std::shared_ptr<const Version> version = tree_.version();
  if (plan.settling == Settling::kOnly) {  // Bulk loads wait for all other jobs.
    setup_.scheduler().Yield();
  }
  const bool needs_sharing = phrases != nullptr && !HasRevisions() && AreSequencesCostly(plan);
  TableOutput::Setup output = DenseOutputFor(plan, control, std::move(phrases));
  output.expiry_applied_to = now;
  output.range_deletes_applied_to = readers.SeenByAll(version->newest_range_tombstone());
  SequenceSharing sharing = SharingFor(plan, *version, shared_max, needs_sharing);
  CompactionPacer::Rests rests{.works_since = start};
  WriteController::Job report(uses_.controller, plan);
  InstalledSteps steps(duplicated_bytes_);
  const auto install = [this, &readers](VersionEdit edit) {
    setup_.scheduler().Yield();
    edit.readers = readers.SequencesOfRanges();
    return tree_.Install({.edit = std::move(edit), .oldest_readable = readers.latest()});
  };
  // Do not hold the View, which would pin the current memtables for the whole compaction. Move the
  // version into the job, or it would pin the tables that steps replace.
  CompactionSetup setup{
      .output = output,
      .directory = setup_.directory,
      .version = std::move(version),
      .readers = readers,
      .sharing = std::move(sharing),
      .steps = StepLimitsFor(plan, control),
      .read_memory_bytes = ReadMemoryBytes(),
      .filter_memory_bytes = uses_.memory.CompactionBufferBytes(),
      .relocated_bytes_max = RelocatedBytesMax(),
      .returned_bytes_max = SpareBytesFor(plan),
      .merges = control.may_call_program ? setup_.merges.get() : nullptr,
      .large_values = &large_values_,
      .now = now,
      .has_operand_above = OperandSearchAbove(plan, tree_),
      .filter = control.may_call_program ? uses_.filter : nullptr,
      .note_reference = control.note_reference,
      .try_take_space = control.may_postpone_values ? ValueSpaceFor(plan) : nullptr,
      .slices_max = SlicesMax(plan, control),
      .helpers = GateFor(plan, control),
      .needs_priority = control.needs_priority,
      .may_download = control.may_download,
      .pause =
          [this, &attempt, &control, &rests, &report](const CompactionProgress& progress) {
            report.NoteRead(progress.bytes_read);
            if (control.must_hurry) {
              uses_.pacer.Rest(rests, control.must_hurry);
            }
            return Pause(attempt, progress);
          },
      .install = [this, &control, &install, &report, &steps, inputs = plan.input_numbers()](
                     VersionEdit step, const std::string& next_key) -> Result<void> {
        report.NoteInstalled(step);
        const std::int64_t growth = InstalledSteps::GrowthBy(step, *tree_.version());
        steps.Add(std::max<std::int64_t>(growth, 0));
        FIRN_TRY(install(std::move(step)));
        steps.Add(std::min<std::int64_t>(growth, 0));
        if (control.after_step) {
          control.after_step(next_key);
        }
        DeleteInputs();
        return CheckRoomForRestOf(inputs);
      }};
  FIRN_TRY_ASSIGN(CompactionOutcome outcome, RunCompaction(std::move(plan), std::move(setup)));
  FIRN_TRY(install(std::move(outcome.edit)));
  return outcome.result;
}

// A replica's store is recognized by its state when a command or a program opens it.
bool PlanRunner::HasRevisions() const {
  return setup_.environment.retention || !tree_.version()->applied().state.empty();
}

// A job that drops most of what it reads must also keep its progress.
StepLimits PlanRunner::StepLimitsFor(const CompactionPlan& plan, const JobControl& control) const {
  constexpr std::uint64_t kTablesPerStepMax = 8;
  double merged = 1;
  double quick = 1;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      const TableMeta& meta = table->meta();
      merged += static_cast<double>(meta.properties.key_bytes + meta.properties.value_bytes);
      quick += static_cast<double>(meta.quick_bytes());
    }
  }
  const auto as_merged = [merged, quick](std::uint64_t quick_bytes) {
    return quick_bytes == UINT64_MAX
               ? UINT64_MAX
               : static_cast<std::uint64_t>(static_cast<double>(quick_bytes) * merged / quick);
  };
  const std::uint64_t bytes_max =
      std::max(as_merged(kTablesPerStepMax * setup_.options.table_bytes),
               kTablesPerStepMax * setup_.options.table_bytes);
  return {.first_bytes = std::min(as_merged(control.steps.first_bytes), bytes_max),
          .bytes_max = bytes_max,
          .total_bytes = as_merged(control.steps.total_bytes)};
}

SequenceSharing PlanRunner::SharingFor(const CompactionPlan& plan, const Version& version,
                                       SequenceNumber sequence_max, bool may_scan) const {
  if (HasRevisions()) {
    return {};
  }
  return {plan,
          version,
          {.sequence_max = sequence_max, .last_at_open = last_at_open_, .may_scan = may_scan}};
}

// Relocated values take their space twice until the job ends. Steps that grow with the store keep
// the number of files that a table references logarithmic.
std::uint64_t PlanRunner::RelocatedBytesMax() const {
  constexpr std::uint64_t kStoredBytesPerRelocated = 8;
  constexpr std::uint64_t kFilesMin = 12;
  if (!setup_.environment.separates_values) {
    return 0;
  }
  std::uint64_t bytes = 0;
  tree_.version()->ForEachFile([&bytes](int, const TableMeta& file) { bytes += file.bytes(); });
  bytes /= kStoredBytesPerRelocated;
  const std::uint64_t file_bytes =
      std::max<std::uint64_t>(setup_.options.table_bytes, setup_.options.memtable_bytes);
  return std::min({std::max(bytes, kFilesMin * file_bytes), setup_.FreeBytes() / 4,
                   DiskShares(setup_.limits.local_bytes_max).uninstalled_bytes()});
}

// Half of what the tables leave, because relocation and flushes need space too.
std::function<bool(std::uint64_t)> PlanRunner::ValueSpaceFor(const CompactionPlan& plan) const {
  const std::uint64_t free = setup_.FreeBytes();
  const std::uint64_t needed = SpaceNeededFor(plan, setup_.options.table_bytes);
  const auto left =
      std::make_shared<std::atomic<std::uint64_t>>((free - std::min(free, needed)) / 2);
  return [left](std::uint64_t bytes) {
    std::uint64_t before = *left;
    while (before >= bytes && !left->compare_exchange_weak(before, before - bytes)) {
    }
    return before >= bytes;
  };
}

TableOutput::Setup PlanRunner::OutputFor(const JobControl& control) const {
  TableOutput::Setup output = tree_.output_setup();
  output.help.packing = uses_.memory.packing();
  output.is_filter_due = uses_.filter && !control.may_call_program;
  if (control.priority) {
    output.help.work = control.priority;
  }
  constexpr std::size_t kBudgetPerZstdSampled = 32;
  output.dense.zstd_sample_bytes =
      std::min(output.dense.zstd_sample_bytes, uses_.memory.budget() / kBudgetPerZstdSampled);
  return output;
}

Result<void> PlanRunner::Pause(Attempt& attempt, const CompactionProgress& progress) {
  attempt.bytes_read += progress.bytes_read;
  attempt.bytes_written += progress.bytes_written;
  FIRN_TRY(uses_.pacer.Pause(progress.bytes_written));
  return YieldIfAsked(attempt.control);
}

// Level 0 is rewritten soon. Dense inputs stay dense however small they are, or the outputs could
// take several times the space that the plan was fitted to.
bool PlanRunner::MayBeDense(const CompactionPlan& plan) const {
  std::uint64_t bytes = 0;
  bool has_dense_input = false;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      bytes += table->meta().uncompressed_bytes();
      has_dense_input = has_dense_input || table->meta().properties.dense.saved_bytes > 0;
    }
  }
  return plan.target_level > 0 && (has_dense_input || bytes >= DenseBytesMin(setup_.environment)) &&
         setup_.UsesDenseBlocks();
}

// A heavy load may rewrite all tables before any settles again.
bool PlanRunner::HasRoomForQuickTables() const {
  const std::shared_ptr<const Version> version = tree_.version();
  std::uint64_t saved = 0;
  for (int level = 0; level < kLevelCount; ++level) {
    saved += version->quick_bytes(level) - version->bytes(level);
  }
  return saved <= uses_.reserve.room_bytes() / 2;
}

// The plan was fitted to the size of its inputs. On a full disk, deletes would otherwise free
// nothing once the program names another compression.
bool PlanRunner::MustStayDense(const CompactionPlan& plan) const {
  std::uint64_t saved = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      const DenseProperties& dense = table->meta().properties.dense;
      saved += dense.has_pages() ? dense.saved_bytes : 0;
    }
  }
  return saved > SpareBytesFor(plan);
}

// By how much the outputs may exceed the inputs. Flushes and other jobs need space too.
std::uint64_t PlanRunner::SpareBytesFor(const CompactionPlan& plan) const {
  const std::uint64_t room = std::min(setup_.FreeBytes(), uses_.reserve.room_bytes());
  return std::min(room / 2,
                  room - std::min(room, SpaceNeededFor(plan, setup_.options.table_bytes)));
}

std::shared_ptr<JobPhrases> PlanRunner::PhrasesFor(const CompactionPlan& plan,
                                                   const JobControl& control) {
  // Other jobs wait for a choice to end, so it does not sleep for the rate limit.
  const auto pause = [this, &control]() -> Result<void> {
    FIRN_TRY(uses_.pacer.CheckMayContinue());
    return YieldIfAsked(control);
  };
  return std::make_shared<JobPhrases>(plan, *tree_.version(),
                                      JobPhrases::Setup{.chooser = chooser_,
                                                        .options = setup_.options,
                                                        .pause = pause,
                                                        .try_borrow = control.try_borrow});
}

// Without `phrases`, all blocks are quick.
TableOutput::Setup PlanRunner::DenseOutputFor(const CompactionPlan& plan, const JobControl& control,
                                              std::shared_ptr<JobPhrases> phrases) const {
  TableOutput::Setup output = OutputFor(control);
  if (phrases == nullptr) {
    return output;
  }
  output.dense.is_settled = plan.settling != Settling::kNo;
  const bool stays_dense = MustStayDense(plan);
  const bool may_hurry =
      !output.dense.is_settled && !stays_dense && control.lacks_time && HasRoomForQuickTables();
  output.dense.has_time = [may_hurry, &control] { return !may_hurry || !control.lacks_time(); };
  output.tries_packing = true;
  if (stays_dense) {
    output.choose_pages = [this, phrases = std::move(phrases)](std::string_view key,
                                                               DenseOptions& dense) {
      const Compression wanted = setup_.codecs->CodecFor(key, setup_.options.compression);
      return phrases->ChooseToStayDense(key, wanted, dense);
    };
  } else if (setup_.Uses(Compression::kDense)) {
    output.choose_pages = std::bind_front(&JobPhrases::ChoosePages, std::move(phrases));
  }
  return output;
}

std::size_t PlanRunner::MemoryFor(const CompactionPlan& plan) const {
  return MemoryOfSlice(plan, setup_.options.table_bytes, ReadMemoryBytes(),
                       uses_.memory.CompactionBufferBytes());
}

// Many threads keep the disk busy with smaller reads.
std::size_t PlanRunner::ReadMemoryBytes() const {
  constexpr std::size_t kFullBuffers = 4;
  return uses_.memory.CompactionBufferBytes() * kFullBuffers /
         std::max<std::size_t>(kFullBuffers, setup_.scheduler().threads());
}

// More slices than threads even out their sizes, and give work to threads that become idle later.
// But each slice of cold inputs would download beyond its end, and keep outputs on the disk.
std::size_t PlanRunner::SlicesMax(const CompactionPlan& plan, const JobControl& control) const {
  constexpr std::size_t kSlicesPerThread = 4;
  const unsigned threads = setup_.scheduler().threads();
  const bool may_split = threads > 1 && !plan.is_tiered && control.steps.total_bytes == UINT64_MAX;
  return may_split && control.can_split(plan) ? kSlicesPerThread * threads : 1;
}

HelperGate PlanRunner::GateFor(const CompactionPlan& plan, const JobControl& control) const {
  const std::size_t bytes = MemoryFor(plan);
  const auto try_enter = [this, bytes, control] {
    if ((control.must_hurry && !control.must_hurry()) || !control.try_borrow(bytes)) {
      return false;
    }
    uses_.memory.SizeCache();
    return true;
  };
  return {.try_enter = try_enter, .leave = [this, bytes] { uses_.memory.TakeBack(bytes); }};
}

}  // namespace firn
