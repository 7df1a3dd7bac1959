// SPDX-License-Identifier: Apache-2.0
#include "db/compactor.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/epoch.h"
#include "base/strong_id.h"
#include "db/compaction/blob_rewrite.h"
#include "db/compaction/job.h"
#include "db/compaction/picker.h"
#include "db/compaction/salvage.h"
#include "db/compaction/slice_merge.h"
#include "db/compaction/transient_error.h"
#include "db/lanes.h"
#include "db/operand_search.h"
#include "db/view.h"

namespace firn {

namespace {

// Retry delay for a salvage that failed to read or ran out of space.
constexpr std::chrono::minutes kSalvageRetryDelay{1};

// Room for a manifest edit, which even a job that writes no table needs.
constexpr std::uint64_t kEditBytes = 64 << 10;

// Extra outputs that a compaction installed in parts keeps on disk at any time.
constexpr std::uint64_t kOutputsAhead = 2;

std::vector<BlobFileId> BlobFilesOf(const CompactionPlan& plan) {
  std::set<BlobFileId> ids;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      for (const BlobUse& use : table->meta().properties.blob_uses) {
        ids.insert(use.file);
      }
    }
  }
  return {ids.begin(), ids.end()};
}

std::uint64_t LargestInputBytes(const CompactionPlan& plan) {
  std::uint64_t largest = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      largest = std::max(largest, table->meta().bytes());
    }
  }
  return largest;
}

// The size of the outputs if the tombstones delete entries of the table with the largest ones.
std::uint64_t BytesLeftByTombstones(const CompactionPlan& plan) {
  std::uint64_t entry_bytes = 0;
  std::uint64_t tombstones = 0;
  for (const CompactionInput& input : plan.inputs) {
    for (const auto& table : input.tables) {
      const TableProperties& properties = table->meta().properties;
      entry_bytes = std::max(entry_bytes, table->meta().bytes() / (properties.entry_count + 1));
      tombstones += properties.tombstone_count;
    }
  }
  return plan.input_bytes() - std::min(plan.input_bytes(), tombstones * entry_bytes);
}

bool HasTombstones(const Version& version) {
  bool has_any = !version.range_tombstones().empty();
  version.ForEachTable(
      [&has_any](int, const TableMeta& table) { has_any |= table.properties.tombstone_count > 0; });
  return has_any;
}

std::vector<TableNumber> NumbersIn(const Version& version, int level, const KeyRange& range) {
  std::vector<TableNumber> numbers;
  for (const auto& table : version.Overlapping(level, range)) {
    numbers.push_back(table->meta().name.number);
  }
  return numbers;
}

// Adds to `all` how much the parts of one job grow the tree, until the job ends. Thread-safe.
class InstalledParts {
 public:
  explicit InstalledParts(std::atomic<std::int64_t>& all) : all_(all) {}
  ~InstalledParts() { all_ -= bytes_; }
  InstalledParts(const InstalledParts&) = delete;
  InstalledParts& operator=(const InstalledParts&) = delete;

  void Add(const VersionEdit& part, const Version& before) {
    std::int64_t bytes = 0;
    for (const VersionEdit::Added& added : part.added) {
      if (!added.table.name.is_blob_file()) {
        bytes += static_cast<std::int64_t>(added.table.uncompressed_bytes());
      }
    }
    before.ForEachTable([&](int, const TableMeta& table) {
      if (std::ranges::count(part.removed, table.name, &VersionEdit::Removed::table) > 0) {
        bytes -= static_cast<std::int64_t>(table.uncompressed_bytes());
      }
    });
    bytes_ += bytes;
    all_ += bytes;
  }

 private:
  std::atomic<std::int64_t>& all_;
  std::atomic<std::int64_t> bytes_{0};
};

}  // namespace

void Compactor::Schedule() {
  // At low priority, compactions get a tenth of a CPU that others want.
  constexpr double kOverdueFullness = 1.5;
  MutexLock lock(mutex_);
  is_overdue_ = setup_.scheduler().threads() > 1 &&
                Fullness(*tree_.version(), 0, setup_.limits) >= kOverdueFullness;
  level0_task_.MoveTo(lane());
  are_accounts_stale_ = true;
  StartTasks();
}

void Compactor::StartTasks() {
  if (stopped_ || manual_ > 0 || uses_.background_error.stopped()) {
    return;
  }
  are_accounts_stale_ |= history_.IsDue();
  if (!setup_.live->auto_compaction) {
    if (are_accounts_stale_ && history_.has_trimmed()) {
      level0_task_.Schedule();  // Only to update the size in use.
    }
    return;
  }
  if (JobsIn(Depth::kLevel0) == 0 && level0_.backoff.IsDue(setup_.Now()) &&
      (are_accounts_stale_ || is_memtable_unchecked_ || IsDue(Depth::kLevel0))) {
    level0_task_.Schedule();
  }
  if (!is_deep_task_queued_ && deep_.backoff.IsDue(setup_.Now()) && IsDue(Depth::kDeep)) {
    is_deep_task_queued_ = true;
    ++deep_tasks_;
    setup_.scheduler().Submit(lane(), [this] { RunDeepTask(); });
  }
}

void Compactor::AwaitTasks() {
  level0_task_.Await();
  MutexLock lock(mutex_);
  setup_.scheduler().Wait(mutex_, changed_,
                          [this]() FIRN_REQUIRES(mutex_) { return deep_tasks_ == 0; });
}

void Compactor::Tick(bool is_at_rest) {
  FlushIfThatReleasesHistory();
  const AccountingFacts facts = CurrentFacts();
  const std::shared_ptr<const View> view = tree_.view().Get();
  MutexLock lock(mutex_);
  const bool was_overdrawn = budget_.is_overdrawn();
  budget_.Earn(setup_.Now(), uses_.counters.user_bytes.load(std::memory_order_relaxed), is_at_rest);
  const bool comes_to_rest = !std::exchange(is_at_rest_, is_at_rest) && is_at_rest;
  if (comes_to_rest || setup_.Now() >= next_review_) {
    const std::pair readers(facts.readers.sequences.front(), facts.readers.latest());
    are_accounts_stale_ |= horizon_.IsReached(*view->version, facts);
    is_memtable_unchecked_ |=
        (std::exchange(checked_readers_, readers) != readers || comes_to_rest) &&
        !view->active->empty();
  }
  const bool retries = level0_.backoff.waiting() || deep_.backoff.waiting() || !damaged_.empty();
  if (comes_to_rest || are_accounts_stale_ || is_memtable_unchecked_ || retries ||
      history_.IsDue() || was_overdrawn != budget_.is_overdrawn()) {
    StartTasks();
  }
}

AccountingFacts Compactor::CurrentFacts() const {
  return {.readers = uses_.snapshots.CurrentSnapshots(),
          .confirmed_now = tree_.ConfirmedNow(),
          .wall_now = setup_.UnixNow()};
}

void Compactor::UpdateAccounts() {
  {
    MutexLock lock(mutex_);
    if (stopped_ || !std::exchange(are_accounts_stale_, false)) {
      return;
    }
  }
  const std::shared_ptr<const Version> version = tree_.version();
  const AccountingFacts facts = CurrentFacts();
  Accounts accounts = accountant_.Update(*version, facts);
  history_.Update(accounts);
  MutexLock lock(mutex_);
  accounts_.swap(accounts);
  horizon_ = accountant_.horizon();
  are_accounts_stale_ |= horizon_.IsReached(*version, facts);
  next_review_ = setup_.Now() + accountant_.review_interval();
  StartTasks();  // A level-0 job may hold up this task for long.
}

// Deletes free nothing while they are in a memtable. Under load it is flushed soon anyway.
void Compactor::FlushIfThatFreesMuch() {
  constexpr double kFreedBytesMin = 1 << 20;
  constexpr double kStoreBytesPerFreed = 16;
  bool is_at_rest = false;
  {
    MutexLock lock(mutex_);
    if (stopped_ || are_accounts_stale_ || !setup_.live->auto_compaction ||
        !std::exchange(is_memtable_unchecked_, false)) {
      return;
    }
    is_at_rest = is_at_rest_ && setup_.live->compact_when_idle;
    next_review_ = setup_.Now() + accountant_.review_interval();
  }
  const std::shared_ptr<const View> view = tree_.view().Get();
  if (!setup_.live->compact_when_idle && view->active->ranges().empty()) {
    return;
  }
  const Accountant::Freed freed = accountant_.FreedBy(
      *view->version, [&view](const Lookup& lookup) { return view->active->Find(lookup); },
      uses_.snapshots.CurrentSnapshots().sequences.front());
  const auto memtable_bytes = static_cast<double>(uses_.memory.memtable_bytes());
  const double at_rest =
      std::max(std::min(kFreedBytesMin, memtable_bytes / 16), freed.of / kStoreBytesPerFreed);
  if (freed.bytes >= memtable_bytes || (is_at_rest && freed.bytes >= at_rest)) {
    if (const Result<void> frozen = uses_.flush_soon(); !frozen) {
      NoteNoSpaceForFlush();
    }
    MutexLock lock(mutex_);
    checked_readers_ = {};  // Check again, in case the memtable was not frozen.
  }
}

void Compactor::FlushIfThatReleasesHistory() {
  if (setup_.live->auto_compaction && history_.IsFlushDue(uses_.memory.memtable_bytes())) {
    static_cast<void>(uses_.flush_soon());  // Retried at the next tick.
  }
}

void Compactor::NoteHistoryTrimmed(Retention retention) {
  history_.NoteTrimmed(std::move(retention));
  if (history_.IsDue()) {
    Schedule();
  }
}

// A job counts a part before it installs it, and forgets its parts after its inputs are gone.
StoreSize Compactor::store_size() const {
  const std::int64_t before = duplicated_bytes_;
  std::uint64_t total = UncompressedBytesOf(*tree_.view().Get());
  const std::int64_t duplicated = std::max({std::int64_t{0}, before, duplicated_bytes_.load()});
  total -= std::min(total, static_cast<std::uint64_t>(duplicated));
  return {.total = total, .in_use = history_.BytesInUse(total)};
}

std::vector<PlanBounds> Compactor::RunningPlans() const {
  std::vector<PlanBounds> plans;
  for (const RunningJob& job : running_) {
    if (job.bounds) {
      plans.push_back(*job.bounds);
    }
  }
  return plans;
}

std::size_t Compactor::JobsIn(Depth depth) const {
  return static_cast<std::size_t>(std::ranges::count(running_, depth, &RunningJob::depth));
}

std::optional<Decision> Compactor::Pick(Depth depth) const {
  // The deeper levels leave a thread to level 0.
  const std::size_t jobs = JobsIn(depth);
  if (jobs > 0 && (depth == Depth::kLevel0 || jobs + 1 >= setup_.scheduler().threads())) {
    return std::nullopt;
  }
  std::optional<Decision> decision;
  if (auto damaged = PickDamaged(depth)) {
    decision = Decision{.reason = PickReason::kDamaged, .plan = *std::move(damaged)};
  } else {
    const std::shared_ptr<const Version> version = tree_.version();
    const Effort effort = is_at_rest_ ? Effort::kAtRest : Effort::kUnderLoad;
    std::vector<BlobFileId> blob_files;
    std::ranges::transform(running_, std::back_inserter(blob_files), &RunningJob::blob_file);
    decision = PickCompaction(
        {.version = *version,
         .limits = setup_.limits,
         .accounts = accounts_,
         .running = RunningPlans(),
         .blob_files_in_rewrite = std::move(blob_files),
         .first_level = depth == Depth::kLevel0 ? 0 : 1,
         .last_level = depth == Depth::kLevel0 ? 0 : kLevelCount - 1,
         .effort = setup_.live->compact_when_idle ? effort : Effort::kLeast,
         .may_reclaim = !budget_.is_overdrawn(),
         .has_range_debt = HasRangeDebt(),
         .table_entries_max = uses_.memory.CompactionBufferBytes() / sizeof(std::uint64_t)});
  }
  if (decision && jobs > 0) {
    const RunningJob job = JobFor(*decision, depth);
    if (!HasAmpleSpace(job.space_bytes) || !uses_.memory.CanLend(job.borrowed_bytes)) {
      return std::nullopt;
    }
  }
  return decision;
}

Compactor::RunningJob Compactor::JobFor(const Decision& decision, Depth depth) const {
  const CompactionPlan& plan = decision.plan;
  const bool has_reserved_memory = std::ranges::none_of(running_, [depth](const RunningJob& job) {
    return job.depth == depth && job.borrowed_bytes == 0;
  });
  return {.depth = depth,
          .bounds = plan.inputs.empty() ? std::nullopt : std::optional(plan.bounds()),
          .blob_file = decision.plan.blob_file,
          .space_bytes = std::max(plan.input_bytes(), static_cast<std::uint64_t>(decision.cost)),
          .borrowed_bytes = has_reserved_memory ? 0 : MemoryFor(plan)};
}

// Work side by side holds several sets of outputs. They may take half of what is free, which leaves
// the reserve alone.
bool Compactor::HasAmpleSpace(std::uint64_t more_bytes) const {
  for (const RunningJob& job : running_) {
    more_bytes += job.space_bytes;
  }
  return !uses_.reserve.is_nearly_full() && more_bytes <= uses_.reserve.available_bytes() / 2;
}

TableOutput::Setup Compactor::OutputFor(const RunningJob* job) const {
  TableOutput::Setup output = tree_.output_setup();
  if (job != nullptr) {
    output.help.work = [this] { return lane().work; };
  }
  return output;
}

std::size_t Compactor::MemoryFor(const CompactionPlan& plan) const {
  return MemoryOfSlice(plan, setup_.options.table_bytes, ReadMemoryBytes(),
                       uses_.memory.CompactionBufferBytes());
}

// Many threads keep the disk busy with smaller reads.
std::size_t Compactor::ReadMemoryBytes() const {
  constexpr std::size_t kFullBuffers = 4;
  return uses_.memory.CompactionBufferBytes() * kFullBuffers /
         std::max<std::size_t>(kFullBuffers, setup_.scheduler().threads());
}

// More slices than threads even out their sizes, and give work to threads that become idle later.
std::size_t Compactor::SlicesMax(const CompactionPlan& plan, const RunningJob* job) const {
  constexpr std::size_t kSlicesPerThread = 4;
  const unsigned threads = setup_.scheduler().threads();
  MutexLock lock(mutex_);
  const bool can_split = threads > 1 && HasAmpleSpace(job == nullptr ? plan.input_bytes() : 0) &&
                         uses_.memory.CanLend(MemoryFor(plan));
  return can_split ? kSlicesPerThread * threads : 1;
}

HelperGate Compactor::GateFor(const CompactionPlan& plan, bool is_early) {
  const std::size_t bytes = MemoryFor(plan);
  const auto try_enter = [this, bytes, is_early] {
    if (is_early && !MustRunFast()) {
      return false;
    }
    {
      MutexLock lock(mutex_);
      if (!uses_.memory.CanLend(bytes)) {
        return false;
      }
      uses_.memory.Lend(bytes);
    }
    uses_.memory.SizeCache();
    return true;
  };
  return {.try_enter = try_enter, .leave = [this, bytes] { uses_.memory.TakeBack(bytes); }};
}

void Compactor::RunLevel0Task() {
  UpdateAccounts();
  FlushIfThatReleasesHistory();
  FlushIfThatFreesMuch();
  RunNextJob(Depth::kLevel0);
  MutexLock lock(mutex_);
  StartTasks();
}

void Compactor::RunDeepTask() {
  RunNextJob(Depth::kDeep);
  MutexLock lock(mutex_);
  StartTasks();
  --deep_tasks_;
  changed_.NotifyAll();
}

void Compactor::RunNextJob(Depth depth) {
  auto taken = TakeDecision(depth);
  if (!taken) {
    return;
  }
  auto& [decision, job] = *taken;
  if (job->borrowed_bytes > 0) {
    uses_.memory.SizeCache();
  }
  const std::vector<TableNumber> inputs = decision.plan.input_numbers();
  const Result<CompactionResult> result = inputs.empty()
                                              ? RewriteBlob(decision.plan.blob_file)
                                              : RunPlan(std::exchange(decision.plan, {}), &*job);
  // Damaged inputs are skipped immediately, and kNoSpace is transient. Only kIo, a write failure,
  // stops writes.
  const bool succeeded =
      result.has_value() || (result.error().code == ErrorCode::kCorruption && NoteDamage(inputs));
  if (succeeded) {
    StateOf(depth).backoff.NoteSuccess();
  } else {
    StateOf(depth).backoff.NoteFailure(setup_.Now(), setup_.FreeBytes());
    if (result.error().code == ErrorCode::kIo) {
      uses_.background_error.Stop(result.error());
    }
  }
  {
    MutexLock lock(mutex_);
    uses_.memory.TakeBack(job->borrowed_bytes);
    running_.erase(job);
    if (decision.reason == PickReason::kReclaim) {
      budget_.Spend(static_cast<double>(result ? result->bytes_written : 0) - decision.cost);
    }
  }
  DeleteInputs();
  uses_.after_job();
  --StateOf(depth).jobs;
}

std::optional<std::pair<Decision, Compactor::RunningJobs::iterator>> Compactor::TakeDecision(
    Depth depth) {
  MutexLock lock(mutex_);
  is_deep_task_queued_ = is_deep_task_queued_ && depth != Depth::kDeep;
  if (stopped_ || manual_ > 0 || !setup_.live->auto_compaction ||
      !StateOf(depth).backoff.IsDue(setup_.Now())) {
    return std::nullopt;
  }
  std::optional<Decision> decision = Pick(depth);
  if (!decision) {
    return std::nullopt;
  }
  ++StateOf(depth).jobs;
  const auto job = running_.insert(running_.end(), JobFor(*decision, depth));
  uses_.memory.Lend(job->borrowed_bytes);
  if (decision->reason == PickReason::kReclaim) {
    budget_.Spend(decision->cost);  // In advance, or all threads would overdraw it.
  }
  StartTasks();
  return std::pair(*std::move(decision), job);
}

// Lets other jobs compact the outputs so far.
void Compactor::NotePartInstalled(RunningJob& job, std::string_view last_key) {
  MutexLock lock(mutex_);
  if (std::string& smallest = job.bounds->range.smallest; smallest <= last_key) {
    smallest.assign(last_key).push_back('\0');
    StartTasks();
  }
}

// Records the inputs found damaged. Returns whether any of them is new.
bool Compactor::NoteDamage(const std::vector<TableNumber>& inputs) {
  const std::shared_ptr<const Version> version = tree_.version();
  MutexLock lock(mutex_);
  const std::size_t before = damaged_.size();
  std::string names;
  for (int level = 0; level <= version->deepest_level(); ++level) {
    for (const auto& table : version->tables(level)) {
      const TableNumber number = table->meta().name.number;
      if (table->damaged() && std::ranges::find(inputs, number) != inputs.end()) {
        damaged_.emplace(number, setup_.Now());
        names += " " + Describe(table->meta().name);
      }
    }
  }
  if (damaged_.size() == before) {
    return false;
  }
  uses_.events.Report(
      {.kind = Event::Kind::kDamaged, .text = "compactions skip damaged tables:" + names});
  return true;
}

std::optional<CompactionPlan> Compactor::PickDamaged(Depth depth) const {
  if (damaged_.empty()) {
    return std::nullopt;
  }
  const std::shared_ptr<const Version> version = tree_.version();
  const bool is_deep = depth != Depth::kLevel0;
  for (int level = is_deep ? 1 : 0; level < (is_deep ? kLevelCount : 1); ++level) {
    for (const auto& table : version->tables(level)) {
      const auto found = damaged_.find(table->meta().name.number);
      const auto conflicts = [&](const PlanBounds& other) {
        return other.ConflictsWith({level, level, RangeOf({&table, 1})});
      };
      if (found != damaged_.end() && found->second <= setup_.Now() &&
          std::ranges::none_of(RunningPlans(), conflicts)) {
        return CompactionPlan{.kind = PlanKind::kSalvage,
                              .inputs = {{.level = level, .tables = {table}}},
                              .target_level = level};
      }
    }
  }
  return std::nullopt;
}

// If the table cannot be rewritten, or space is short, it stays and compactions skip all of it.
Result<CompactionResult> Compactor::Salvage(const CompactionPlan& plan, const RunningJob* job) {
  const CompactionInput& input = plan.inputs.front();
  const TableMeta& table = input.tables.front()->meta();
  TableOutput::Setup output = OutputFor(job);
  output.range_deletes_applied_to = table.range_deletes_applied_to;
  Result<SalvageOutcome> tried = SalvageTable(
      table, input.level,
      {.output = output, .directory = setup_.directory, .pause = [this] { return Pause(); }});
  if (!tried && IsTransient(tried.error())) {
    tried = SalvageOutcome{.edit = std::nullopt, .unreadable = tried.error()};
  }
  FIRN_TRY_ASSIGN(SalvageOutcome outcome, std::move(tried));
  CompactionResult result;
  if (!outcome.edit) {
    const bool is_transient =
        outcome.unreadable->code == ErrorCode::kIo || IsTransient(*outcome.unreadable);
    MutexLock lock(mutex_);
    damaged_[table.name.number] =
        is_transient ? setup_.Now() + kSalvageRetryDelay : std::chrono::nanoseconds::max();
    return result;
  }
  result = {.tables_merged = 1,
            .tables_written = outcome.edit->added.size(),
            .bytes_read = table.bytes()};
  for (const VersionEdit::Added& added : outcome.edit->added) {
    result.bytes_written += added.table.bytes();
  }
  FIRN_TRY(tree_.Install({.edit = *std::move(outcome.edit)}));
  MutexLock lock(mutex_);
  damaged_.erase(table.name.number);
  return result;
}

Result<CompactionResult> Compactor::RunPlan(CompactionPlan plan, RunningJob* job) {
  FIRN_TRY(uses_.background_error.CheckWritable());
  uses_.reserve.MakeRoom(kEditBytes);
  const auto start = setup_.Now();
  FIRN_TRY_ASSIGN(CompactionResult result,
                  plan.kind == PlanKind::kSalvage ? Salvage(plan, job)
                  : plan.kind == PlanKind::kDeleteOnly || plan.kind == PlanKind::kTrivialMove
                      ? MoveOrDrop(plan)
                      : Compact(std::move(plan), job));
  Add(uses_.counters.compactions, 1);
  Add(uses_.counters.compaction_bytes_read, result.bytes_read);
  Add(uses_.counters.compaction_bytes_written, result.bytes_written);
  Add(uses_.counters.compaction_entries_dropped, result.entries_dropped);
  uses_.events.Report({.kind = Event::Kind::kMerged,
                       .text = std::to_string(result.tables_merged) + " tables into " +
                               std::to_string(result.tables_written) + ", " +
                               InMebibytes(result.bytes_written) + " written, " +
                               std::to_string(result.tables_moved) + " trivially moved",
                       .bytes = result.bytes_written,
                       .took = setup_.Now() - start});
  return result;
}

// The plan has released the inputs, and the previous View does so when its last read ends. Inputs
// still in use are deleted by a later compaction or tick.
void Compactor::DeleteInputs() {
  CollectEpochs();
  tree_.DeleteRemoved();
}

void Compactor::RecheckFreeSpace() {
  for (Backoff* backoff : {&level0_.backoff, &deep_.backoff}) {
    if (backoff->waiting()) {
      backoff->NoteFree(setup_.Now(), setup_.FreeBytes());
    }
  }
}

bool Compactor::IsFlushOfDeletesDue(const View& view, bool is_silent) const {
  constexpr std::uint64_t kManyTombstones = 16'384;
  constexpr std::uint64_t kEntriesPerTombstoneMax = 8;
  const std::uint64_t tombstones = view.active->tombstone_count();
  if ((setup_.options.wal || setup_.environment.holds_reserve) && setup_.live->auto_compaction &&
      uses_.reserve.is_nearly_full() && is_silent &&
      (tombstones > 0 || !view.active->ranges().empty())) {
    return true;  // Any space is worth it, and the flush also frees the log.
  }
  if (!setup_.live->compact_when_idle || !setup_.live->auto_compaction ||
      !level0_.backoff.IsDue(setup_.Now()) || tombstones < kManyTombstones ||
      !AreTombstonesDense(tombstones, view.active->entry_count())) {
    return false;
  }
  std::uint64_t entries = 0;
  view.version->ForEachTable(
      [&entries](int, const TableMeta& table) { entries += table.properties.entry_count; });
  return entries <= kEntriesPerTombstoneMax * tombstones;
}

void Compactor::NoteNoSpaceForFlush() {
  level0_.backoff.NoteFailure(setup_.Now(), setup_.FreeBytes());
}

Result<CompactionResult> Compactor::MoveOrDrop(const CompactionPlan& plan) {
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

Result<CompactionResult> Compactor::Compact(CompactionPlan planned, RunningJob* job) {
  FIRN_TRY_ASSIGN(CompactionPlan plan, FitToFreeSpace(std::move(planned)));
  const auto start = setup_.Now();
  const UnixTime now = tree_.ConfirmedNow();
  std::vector<TableNumber> inputs = plan.input_numbers();
  const LiveSnapshots readers = uses_.snapshots.CurrentSnapshots();
  std::shared_ptr<const Version> version = tree_.version();
  TableOutput::Setup output = OutputFor(job);
  output.expiry_applied_to = now;
  output.range_deletes_applied_to = readers.SeenByAll(version->newest_range_tombstone());
  CompactionPacer::Rests rests{.works_since = start};
  const bool is_level0 = job != nullptr && job->depth == Depth::kLevel0;
  WriteController::Job report(uses_.controller, plan);
  InstalledParts parts(duplicated_bytes_);
  // When writes resume, they need the CPU more than an optional compaction does.
  const bool is_early = is_level0 && !IsLevel0Full() && !HasRangeDebt();
  const auto install = [this, &readers](VersionEdit edit) {
    setup_.scheduler().Yield();
    edit.readers = readers.SequencesOfRanges();
    return tree_.Install({.edit = std::move(edit), .oldest_readable = readers.latest()});
  };
  // Do not hold the View, which would pin the current memtables for the whole compaction. Move the
  // version into the job, or it would pin the tables that parts replace.
  CompactionSetup setup{
      .output = output,
      .directory = setup_.directory,
      .version = std::move(version),
      .readers = readers,
      .read_memory_bytes = ReadMemoryBytes(),
      .filter_memory_bytes = uses_.memory.CompactionBufferBytes(),
      .relocated_bytes_max = tree_.blob_files().is_open() ? setup_.FreeBytes() / 4 : 0,
      .merges = setup_.merges.get(),
      .now = now,
      .has_operand_above =
          [this, inputs = std::move(inputs),
           target_level = std::max(1, plan.target_level)](std::string_view key) {
            return HasOperandAbove(*tree_.view().Get(), key, target_level, inputs);
          },
      .filter = uses_.filter,
      .slices_max = SlicesMax(plan, job),
      .helpers = GateFor(plan, is_early),
      .pause =
          [this, is_early, &rests, &report](const CompactionProgress& progress) {
            report.NoteRead(progress.bytes_read);
            if (is_early) {
              pacer_.Rest(rests, [this] { return MustRunFast(); });
            }
            return Pause(progress.bytes_written);
          },
      .install = [this, job, &install, &report, &parts](
                     VersionEdit part, std::optional<std::string_view> last_key) -> Result<void> {
        report.NoteInstalled(part);
        parts.Add(part, *tree_.version());
        FIRN_TRY(install(std::move(part)));
        if (job != nullptr && last_key) {
          NotePartInstalled(*job, *last_key);
        }
        DeleteInputs();
        return {};
      }};
  FIRN_TRY_ASSIGN(CompactionOutcome outcome, RunCompaction(std::move(plan), std::move(setup)));
  FIRN_TRY(install(std::move(outcome.edit)));
  return outcome.result;
}

// Returns the extra disk space needed. A compaction in parts frees target-level inputs as it goes,
// so it needs space only for the upper level and a few outputs.
std::uint64_t Compactor::SpaceNeededFor(const CompactionPlan& plan) const {
  if (plan.kind != PlanKind::kRewriteInParts) {
    return plan.input_bytes();
  }
  std::uint64_t bytes = kOutputsAhead * setup_.options.table_bytes;
  for (const auto& table : plan.inputs.front().tables) {
    bytes += table->meta().bytes();
  }
  return std::min(bytes, plan.input_bytes());
}

// Shrinks the plan if space is short; in level 0 the oldest tables can go first. The smallest plan
// runs even if it might not fit, because outputs are often smaller than inputs and a failure is
// harmless.
Result<CompactionPlan> Compactor::FitToFreeSpace(CompactionPlan plan) {
  FIRN_TRY_ASSIGN(std::uint64_t free, setup_.files().FreeBytes(setup_.directory));
  free += uses_.reserve.held_bytes();
  const int level = plan.inputs.front().level;
  const std::uint64_t ahead = kOutputsAhead * setup_.options.table_bytes;
  if (free < SpaceNeededFor(plan) && level + 1 == plan.target_level) {
    plan.kind = PlanKind::kRewriteInParts;
    // The oldest tables lack the tombstones. The guess may be wrong, so every other plan shrinks.
    if (free < SpaceNeededFor(plan) && free > BytesLeftByTombstones(plan) &&
        HasTombstones(*tree_.version()) && hopeful_plans_++ % 2 == 0) {
      uses_.reserve.Release();
      return plan;
    }
    if (free < SpaceNeededFor(plan) && level == 0) {
      plan = OldestOf(plan, *tree_.version(), free - std::min(free, ahead));
    }
  }
  std::uint64_t need = plan.kind == PlanKind::kRewriteInParts
                           ? std::min(ahead, SpaceNeededFor(plan))
                           : SpaceNeededFor(plan);
  if (uses_.reserve.is_nearly_full() && HasTombstones(*tree_.version())) {
    need = std::min(need, LargestInputBytes(plan));  // Nothing else can give space back.
  }
  if (free < need) {
    return Error{ErrorCode::kNoSpace, setup_.directory + ": a compaction needs " +
                                          std::to_string(need) + " bytes, " + std::to_string(free) +
                                          " are free"};
  }
  uses_.reserve.MakeRoom(SpaceNeededFor(plan) + kEditBytes);
  return plan;
}

Result<CompactionResult> Compactor::Run(const Planner& plan) {
  {
    MutexLock lock(mutex_);
    ++manual_;  // Prevents new background jobs.
  }
  AwaitTasks();
  {
    MutexLock lock(mutex_);
    setup_.scheduler().Wait(mutex_, changed_,
                            [this]() FIRN_REQUIRES(mutex_) { return stopped_ || !manual_runs_; });
    if (stopped_) {
      --manual_;
      return Error{ErrorCode::kClosed, "the database was closed"};
    }
    manual_runs_ = true;
  }
  Result<CompactionResult> result = CompactionResult{};
  if (auto planned = plan(); !planned) {
    result = std::move(planned).error();
  } else if (*planned) {
    const std::vector<BlobFileId> blob_files = BlobFilesOf(**planned);
    result = RunManualCompaction(*std::exchange(*planned, std::nullopt));
    if (result) {
      DeleteInputs();
      result = CollectGarbage(blob_files, *result);
    }
  }
  DeleteInputs();
  {
    MutexLock lock(mutex_);
    --manual_;
    manual_runs_ = false;
    changed_.NotifyAll();
  }
  Schedule();
  return result;
}

// A manual compaction gives back the space of the values that it dropped. A file that is damaged,
// or does not fit, stays as it is.
Result<CompactionResult> Compactor::CollectGarbage(const std::vector<BlobFileId>& blob_files,
                                                   CompactionResult sum) {
  constexpr std::uint64_t kLiveBytesPerGarbageByteMax = 20;
  for (const BlobFileId id : blob_files) {
    if (const std::shared_ptr<const Version> version = tree_.version();
        version->blobs().Find(id) == nullptr ||
        version->blobs().Find(id)->garbage_bytes() * kLiveBytesPerGarbageByteMax <
            version->blobs().Find(id)->live_bytes()) {
      continue;
    }
    const Result<CompactionResult> result = RewriteBlob(id);
    if (result) {
      sum.bytes_read += result->bytes_read;
      sum.bytes_written += result->bytes_written;
    } else if (result.error().code != ErrorCode::kCorruption &&
               result.error().code != ErrorCode::kNoSpace) {
      return result.error();
    }
    DeleteInputs();
  }
  return sum;
}

Result<CompactionResult> Compactor::RewriteBlob(BlobFileId id) {
  FIRN_TRY(uses_.background_error.CheckWritable());
  std::shared_ptr<const Version> version = tree_.version();
  if (const BlobFile* const blob = version->blobs().Find(id)) {
    const std::uint64_t need = blob->live_bytes() + kEditBytes;
    if (setup_.FreeBytes() + uses_.reserve.held_bytes() < need) {
      return Error{ErrorCode::kNoSpace, setup_.directory + ": rewriting a blob file needs " +
                                            std::to_string(need) + " bytes"};
    }
    uses_.reserve.MakeRoom(need);
  }
  std::uint64_t charged = 0;
  FIRN_TRY_ASSIGN(CompactionOutcome outcome,
                  RewriteBlobFile(std::move(version), id,
                                  {.output = tree_.output_setup(),
                                   .directory = setup_.directory,
                                   .pause = [this, &charged](std::uint64_t written) {
                                     return Pause(written - std::exchange(charged, written));
                                   }}));
  FIRN_TRY(tree_.Install({.edit = std::move(outcome.edit)}));
  Add(uses_.counters.compaction_bytes_read, outcome.result.bytes_read);
  Add(uses_.counters.compaction_bytes_written, outcome.result.bytes_written);
  return outcome.result;
}

// Runs a manual compaction. Proceeds in steps if space is short or a table is damaged.
Result<CompactionResult> Compactor::RunManualCompaction(CompactionPlan plan) {
  const KeyRange range = plan.range();
  const int level = plan.inputs.front().level;
  const int target_level = plan.target_level;
  if (plan.kind != PlanKind::kInSteps && setup_.FreeBytes() >= SpaceNeededFor(plan)) {
    const std::vector<TableNumber> inputs = plan.input_numbers();
    Result<CompactionResult> result = RunPlan(std::move(plan), nullptr);
    if (result || result.error().code != ErrorCode::kCorruption || !NoteDamage(inputs)) {
      return result;
    }
  }
  plan = {};  // Unpin the input files.
  return RunInSteps(range, level, target_level);
}

Result<CompactionResult> Compactor::RunInSteps(const KeyRange& range, int level, int target_level) {
  FIRN_TRY(RewriteDamaged());
  CompactionResult sum;
  // Tables of the target level that no step touches are rewritten last.
  const std::vector<TableNumber> last = NumbersIn(*tree_.version(), target_level, range);
  for (; level < target_level; ++level) {
    // Each step moves a table down or finds it damaged. Bound the steps in level 0, because tables
    // flushed later are not part of the request.
    std::size_t steps_left = level == 0 ? 2 * tree_.version()->tables(0).size() + 1 : SIZE_MAX;
    for (; steps_left > 0; --steps_left) {
      auto plan = PlanStep(*tree_.version(), level, range);
      if (!plan) {
        break;
      }
      FIRN_TRY(RunStep(*std::exchange(plan, std::nullopt), sum));
    }
  }
  for (const TableNumber number : last) {
    if (auto plan = PlanRewrite(*tree_.version(), target_level, number)) {
      FIRN_TRY(RunStep(*std::exchange(plan, std::nullopt), sum));
    }
  }
  return sum;
}

// Runs one step and salvages any damaged tables that it finds.
Result<void> Compactor::RunStep(CompactionPlan plan, CompactionResult& sum) {
  const std::vector<TableNumber> inputs = plan.input_numbers();
  Result<CompactionResult> result = RunPlan(std::move(plan), nullptr);
  if (!result && (result.error().code != ErrorCode::kCorruption || !NoteDamage(inputs))) {
    return std::move(result).error();
  }
  if (result) {
    Add(sum, *result);
  }
  DeleteInputs();
  return RewriteDamaged();
}

// Requires exclusive access to the tree.
Result<void> Compactor::RewriteDamaged() {
  for (const Depth depth : {Depth::kLevel0, Depth::kDeep}) {
    const auto pick = [this, depth] {
      MutexLock lock(mutex_);
      return PickDamaged(depth);
    };
    while (std::optional<CompactionPlan> damaged = pick()) {
      FIRN_TRY(RunPlan(*std::exchange(damaged, std::nullopt), nullptr));
      DeleteInputs();
    }
  }
  return {};
}

// A review of the accounts is no job, unless it is sure to find one.
std::uint64_t Compactor::pending() const {
  MutexLock lock(mutex_);
  const bool level0 =
      level0_.jobs > 0 || IsDue(Depth::kLevel0) || (level0_task_.is_scheduled() && HasRangeDebt());
  const std::size_t deep = std::max<std::size_t>(deep_.jobs, IsDue(Depth::kDeep) ? 1 : 0);
  return (level0 ? 1u : 0u) + deep + (manual_runs_ ? 1u : 0u);
}

bool Compactor::is_running() const {
  MutexLock lock(mutex_);
  return !running_.empty() || manual_runs_;
}

void Compactor::Stop() {
  {
    MutexLock lock(mutex_);
    stopped_ = true;
    changed_.NotifyAll();
  }
  level0_task_.Stop();
  AwaitTasks();
  MutexLock lock(mutex_);
  setup_.scheduler().Wait(mutex_, changed_,
                          [this]() FIRN_REQUIRES(mutex_) { return !manual_runs_; });
}

Result<void> Compactor::Pause(std::uint64_t bytes_written) {
  pacer_.Charge(bytes_written);
  setup_.scheduler().Yield();
  if (pacer_.is_cancelled()) {
    return Error{ErrorCode::kClosed, "the database was closed during a compaction"};
  }
  return uses_.background_error.CheckWritable();
}

// Whether the running level-0 compaction is holding anything up, or the CPU is idle anyway.
bool Compactor::MustRunFast() const {
  MutexLock lock(mutex_);
  return is_at_rest_ || stopped_ || manual_ > 0 || IsLevel0Full();
}

bool Compactor::HasRangeDebt() const {
  return tree_.version()->range_tombstones().memory_bytes() > uses_.memory.RangeTombstoneBytesMax();
}

bool Compactor::IsLevel0Full() const { return Fullness(*tree_.version(), 0, setup_.limits) >= 1; }

}  // namespace firn
