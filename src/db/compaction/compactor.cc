// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/compactor.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/strong_id.h"
#include "db/compaction/manual_compaction.h"
#include "db/compaction/picker.h"
#include "db/compaction/settling.h"
#include "db/read/operand_search.h"
#include "db/tree/lanes.h"
#include "db/tree/view.h"
#include "db/version/disk_shares.h"
#include "db/version/local_read_scope.h"

namespace firn {
namespace {

double Level0Fullness(const Version& version, const LevelLimits& limits) {
  return Fullness(version, 0, limits.For(version));
}

// Keeps the four leading bits.
std::uint64_t RoundedRoom(std::uint64_t bytes) {
  return bytes - bytes % std::max<std::uint64_t>(1, std::bit_floor(bytes) / 8);
}

bool IsInGap(const KeyRange& range, const PlanBounds& job, const Version& version) {
  return job.ConflictsWith({job.level, job.level, range}) &&
         OverlapIn(version, job.level, range).empty();
}

}  // namespace

Compactor::Compactor(const EngineSetup& setup, Tree& tree, Dependencies uses)
    : setup_(setup),
      tree_(tree),
      uses_(std::move(uses)),
      pacer_(setup, uses_.background_error),
      salvager_(setup, tree, uses_.events),
      runner_(setup, tree,
              {.snapshots = uses_.snapshots,
               .memory = uses_.memory,
               .reserve = uses_.reserve,
               .controller = uses_.controller,
               .background_error = uses_.background_error,
               .counters = uses_.counters,
               .events = uses_.events,
               .pacer = pacer_,
               .salvager = salvager_,
               .filter = uses_.filter}) {}

void Compactor::Schedule() {
  MutexLock lock(mutex_);
  ChooseLane();
  are_accounts_stale_ = true;
  StartTasks();
  setup_.housekeeping->Wake();
}

// At low priority, compactions get a tenth of the CPU time of each other busy thread. Waiting until
// the disk is full would be too late. Reads go first unless level 0 holds something up: writes,
// which count as a load once they are throttled, or a bulk load, which waits for running jobs.
void Compactor::ChooseLane() {
  constexpr double kOverdueFullness = 1.5;
  is_overdue_ = uses_.reserve.is_nearly_full() ||
                (setup_.scheduler().threads() > 1 &&
                 Level0Fullness(*tree_.version(), setup_.limits) >= kOverdueFullness);
  needs_priority_ =
      is_overdue_ && (budget_.load() > 0 || manual_ > 0 || uses_.reserve.is_nearly_full());
  level0_task_.MoveTo(lane());
}

void Compactor::StartTasks() {
  if (stopped_ || is_suspended_ || manual_ > 0 || uses_.background_error.stopped()) {
    return;
  }
  are_accounts_stale_ |= history_.IsDue();
  if (!setup_.live->auto_compaction) {
    if (are_accounts_stale_ && history_.has_trimmed()) {
      level0_task_.Schedule();  // Only to update the size in use.
    }
    return;
  }
  awaits_uploads_ |= runner_.IsFullInOutage();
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

std::chrono::nanoseconds Compactor::Tick(const WriteRate& rate) {
  const std::chrono::nanoseconds now = setup_.Now();
  FlushIfThatReleasesHistory();
  const AccountingFacts facts = CurrentFacts();
  const std::shared_ptr<const View> view = tree_.view().Get();
  MutexLock lock(mutex_);
  const bool becomes_idle = rate.is_idle() && budget_.load() > 0;
  const bool affords_more =
      budget_.Earn(setup_.Now(), uses_.counters.user_bytes, rate.load(), *view->version);
  const bool allows_cold_job =
      cold_timing_.Observe(now, uses_.counters.user_bytes + ingested_bytes_, rate, *view->version);
  is_load_heavy_ = rate.is_heavy();
  if (becomes_idle || setup_.Now() >= next_review_) {
    const std::pair readers(facts.readers.sequences.front(), facts.readers.latest());
    are_accounts_stale_ |= horizon_.IsReached(*view->version, facts) ||
                           (becomes_idle && !view->version->blob_files().empty());
    is_memtable_unchecked_ |=
        (std::exchange(checked_readers_, readers) != readers || becomes_idle) &&
        !view->active->empty();
  }
  const bool retries = std::exchange(awaits_uploads_, false) || level0_.backoff.waiting() ||
                       deep_.backoff.waiting() || salvager_.has_damaged_tables();
  const std::pair space(RoundedRoom(uses_.reserve.room_bytes()), uses_.reserve.is_nearly_full());
  const bool has_space_changed = space != std::exchange(space_, space);
  const bool begins_settling = BeginSettling(budget_.settles_below());
  const SchedulingFacts scheduling = CurrentSchedulingFacts();
  const bool have_scans_paid = BackgroundRules(scheduling, Depth::kLevel0).have_scans_paid;
  const bool have_scans_changed =
      have_scans_paid != std::exchange(had_scans_paid_, have_scans_paid);
  is_memtable_unchecked_ |= JudgeEarlyFlush(scheduling, /*is_move_due=*/false) != EarlyFlush::kNone;
  ChooseLane();
  if (affords_more || begins_settling || are_accounts_stale_ || is_memtable_unchecked_ || retries ||
      has_space_changed || allows_cold_job || have_scans_changed || history_.IsDue()) {
    StartTasks();
  }
  return std::min({NextTick(now, facts), budget_.next_change(), cold_timing_.next_change()});
}

// `now` is the start of the tick, so that nothing which became due during it is missed.
std::chrono::nanoseconds Compactor::NextTick(std::chrono::nanoseconds now,
                                             const AccountingFacts& facts) const {
  if (manual_ > 0 || deep_tasks_ > 0 || level0_task_.is_scheduled()) {
    return now;
  }
  if (!setup_.live->auto_compaction || uses_.background_error.stopped()) {
    return Alarm::kNever;
  }
  if (!level0_.backoff.IsDue(now) || !deep_.backoff.IsDue(now)) {
    return now;
  }
  if (salvager_.has_damaged_tables() || awaits_uploads_) {
    return now + std::chrono::seconds(1);
  }
  if (now < next_review_) {
    return next_review_;
  }
  const auto time_of = [now](UnixTime horizon, UnixTime clock) {
    constexpr std::chrono::days kFarAway{1};  // Avoids an overflow.
    return horizon == UnixTime::max()
               ? Alarm::kNever
               : now + (std::clamp<UnixTime>(horizon, clock, clock + kFarAway) - clock);
  };
  return std::min(time_of(horizon_.confirmed, facts.confirmed_now),
                  time_of(horizon_.wall, facts.wall_now));
}

// Returns true once, when files may first settle.
bool Compactor::BeginSettling(TableNumber below) {
  return below != TableNumber{} && setup_.UsesDenseBlocks() && !std::exchange(may_settle_, true);
}

AccountingFacts Compactor::CurrentFacts() const {
  return {.readers = uses_.snapshots.CurrentSnapshots(),
          .confirmed_now = tree_.DroppableUpTo(),
          .wall_now = setup_.UnixNow(),
          .has_operand_in_range = [this](const TableMeta& table) {
            return HasOperandInRangeOf(*tree_.view().Get(), table);
          }};
}

void Compactor::UpdateAccounts() {
  std::optional<BlobAccounts> blob_accounts;  // Under load, a measurement would soon be outdated.
  {
    MutexLock lock(mutex_);
    if (stopped_ || !std::exchange(are_accounts_stale_, false)) {
      return;
    }
    if (budget_.load() < 1) {
      blob_accounts = blob_accounts_;
    }
  }
  // A bulk load may join level 0 below a newer table, whose expired entries must then hide it. This
  // is read before the version, so that a load that ends meanwhile is in one of the two.
  const SequenceNumber before_loads = uses_.snapshots.BeforeBulkLoads();
  const std::shared_ptr<const Version> version = tree_.version();
  AccountingFacts facts = CurrentFacts();
  if (std::ranges::any_of(version->tables(0), [before_loads](const auto& table) {
        return table->meta().properties.largest_sequence > before_loads;
      })) {
    facts.has_operand_in_range = nullptr;  // No expired table is dropped unread.
  }
  Accounts accounts = accountant_.Update(*version, facts);
  history_.Update(accounts);
  const bool are_blobs_pending = blob_accounts && !UpdateBlobAccounts(*version, *blob_accounts);
  std::uint64_t table_bytes = 0;
  version->ForEachTable(
      [&](int, const TableMeta& table) { table_bytes += table.uncompressed_bytes(); });
  MutexLock lock(mutex_);
  table_bytes_ = table_bytes;
  accounts_.swap(accounts);
  if (blob_accounts) {
    blob_accounts_.swap(*blob_accounts);
  }
  horizon_ = accountant_.horizon();
  are_accounts_stale_ |= are_blobs_pending || horizon_.IsReached(*version, facts);
  next_review_ = setup_.Now() + accountant_.review_interval();
  StartTasks();  // A level-0 job may hold up this task for long.
}

// Each round reads from a few dozen tables. A single delete must not wait for all of a large store.
void Compactor::UpdateAccountsForCatchUp() {
  const LocalReadScope local;
  for (int rounds = uses_.reserve.is_nearly_full() ? 256 : 4; rounds > 0; --rounds) {
    UpdateAccounts();
  }
}

bool Compactor::WouldFlushFreeMuch(double idleness) const {
  constexpr double kFreedBytesMin = 1 << 20;
  constexpr double kStoreBytesPerFreed = 16;
  const std::shared_ptr<const View> view = tree_.view().Get();
  if (!setup_.live->compact_when_idle && view->active->ranges().empty()) {
    return false;
  }
  const Accountant::Freed freed = accountant_.FreedBy(
      *view->version, [&view](const Lookup& lookup) { return view->active->Find(lookup); },
      uses_.snapshots.CurrentSnapshots().sequences.front());
  const auto memtable_bytes = static_cast<double>(uses_.memory.memtable_bytes());
  const double worthwhile =
      std::max(std::min(kFreedBytesMin, memtable_bytes / 16), freed.of / kStoreBytesPerFreed);
  return freed.bytes >= memtable_bytes || idleness * freed.bytes_max >= worthwhile;
}

// Deletes free nothing while they are in a memtable. Under load it is flushed soon anyway.
void Compactor::FlushIfThatFreesMuch() {
  double idleness = 0;
  {
    MutexLock lock(mutex_);
    if (stopped_ || are_accounts_stale_ || !setup_.live->auto_compaction ||
        !std::exchange(is_memtable_unchecked_, false)) {
      return;
    }
    idleness = setup_.live->compact_when_idle ? 1 - budget_.load() : 0;
    next_review_ = setup_.Now() + accountant_.review_interval();
  }
  if (WouldFlushFreeMuch(idleness)) {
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

void Compactor::FlushAheadOfLevel0() {
  {
    MutexLock lock(mutex_);
    if (manual_ > 0 || is_suspended_ || !MayStartJob(Depth::kLevel0)) {
      return;
    }
    const std::optional<Decision> next = PickInBackground(Depth::kLevel0);
    const bool is_move_due = next && next->reason == PickReason::kReclaim;
    if (JudgeEarlyFlush(CurrentSchedulingFacts(), is_move_due) == EarlyFlush::kNone) {
      return;
    }
  }
  if (!uses_.flush_soon()) {
    NoteNoSpaceForFlush();
  }
}

void Compactor::NoteHistoryTrimmed(Retention retention) {
  history_.NoteTrimmed(std::move(retention));
  if (history_.IsDue()) {
    Schedule();
  }
}

// A job may install a step or end while the View is read, so the duplicates are read on both sides.
StoreSize Compactor::store_size() const {
  const std::int64_t before = runner_.duplicated_bytes();
  std::uint64_t total = UncompressedBytesOf(*tree_.view().Get());
  const std::int64_t duplicated = std::max({std::int64_t{0}, before, runner_.duplicated_bytes()});
  total -= std::min(total, static_cast<std::uint64_t>(duplicated));
  return {.total = total,
          .in_use = history_.BytesInUse(total),
          .reclaimable = history_.ReclaimableBytes()};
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

SchedulingFacts Compactor::CurrentSchedulingFacts() const {
  const TableTier* const tier = tree_.tables().tier();
  const std::shared_ptr<const View> view = tree_.view().Get();
  return {.is_level0_full = IsLevel0Full(),
          .is_disk_nearly_full = uses_.reserve.is_nearly_full(),
          .has_range_debt = HasRangeDebt(),
          .has_damaged_tables = salvager_.has_damaged_tables(),
          .has_trimmed_history = history_.has_trimmed(),
          .has_cold_tables = tier != nullptr && tier->has_evicted_tables(),
          .has_local_limit = setup_.limits.local_bytes_max > 0,
          .is_full_in_outage = runner_.IsFullInOutage(),
          .uninstalled_bytes = DiskShares(setup_.limits.local_bytes_max).uninstalled_bytes(),
          .has_merge_operators = setup_.merges != nullptr,
          .compacts_when_idle = setup_.live->compact_when_idle,
          .may_write_dense_tables = may_settle_,
          .is_closing = is_closing_,
          .is_backing_off = cold_timing_.is_backing_off(),
          .is_flushing = !view->frozen_newest_first.empty(),
          .is_load_heavy = is_load_heavy_,
          .table_bytes = table_bytes_,
          .memtable_bytes = view->active->data_bytes(),
          .interleaved_keys = view->scan_counters->Sum(ScanEvent::kInterleavedKeys),
          .scan_job_bytes = scan_job_bytes_,
          .user_bytes_since_scan_job = uses_.counters.user_bytes - user_bytes_at_scan_job_,
          .load = budget_.load(),
          .is_budget_overdrawn = budget_.is_overdrawn(),
          .aged_below = budget_.settles_below()};
}

std::optional<Decision> Compactor::Pick(Depth depth, const PickRules& rules) const {
  // The deeper levels leave a thread to level 0.
  const std::size_t jobs = JobsIn(depth);
  if (jobs > 0 && (depth == Depth::kLevel0 || jobs + 1 >= setup_.scheduler().threads())) {
    return std::nullopt;
  }
  const int first_level = depth == Depth::kLevel0 ? 0 : 1;
  const int last_level = depth == Depth::kLevel0 ? 0 : kLevelCount - 1;
  std::vector<PlanBounds> running = RunningPlans();
  std::optional<Decision> decision;
  if (auto damaged = salvager_.Pick(first_level, last_level, running);
      damaged && !rules.must_free_space &&
      (rules.cold_inputs != ColdInputs::kAvoided || !damaged->reads_cold_table())) {
    decision = Decision{.reason = PickReason::kDamaged, .plan = *std::move(damaged)};
  } else {
    const std::shared_ptr<const Version> version = tree_.version();
    std::vector<BlobFileId> blob_files;
    std::ranges::transform(running_, std::back_inserter(blob_files), &RunningJob::blob_file);
    decision = PickCompaction(
        {.version = *version,
         .limits = setup_.limits.For(*version),
         .accounts = accounts_,
         .blob_accounts = &blob_accounts_,
         .running = std::move(running),
         .blob_files_in_rewrite = std::move(blob_files),
         .first_level = first_level,
         .last_level = last_level,
         .rules = rules,
         .has_range_debt = HasRangeDebt(),
         .table_entries_max = uses_.memory.CompactionBufferBytes() / sizeof(std::uint64_t),
         .room_bytes = uses_.reserve.room_bytes(),
         .available_bytes = uses_.reserve.available_bytes(),
         .dense_bytes_min = DenseBytesMin(setup_.environment),
         .is_at_rest = cold_timing_.is_at_rest()});
  }
  return decision && !MustPostpone(*decision, depth, rules) ? decision : std::nullopt;
}

std::optional<Decision> Compactor::PickInBackground(Depth depth) const {
  return Pick(depth, BackgroundRules(CurrentSchedulingFacts(), depth));
}

bool Compactor::MustPostpone(const Decision& decision, Depth depth, const PickRules& rules) const {
  if (rules.cold_inputs == ColdInputs::kPostponed &&
      ReadsColdFile(decision.plan, *tree_.version())) {
    return true;
  }
  if (JobsIn(depth) == 0) {
    return false;
  }
  const RunningJob job = JobFor(decision, depth);
  return !HasAmpleSpace(job.space_bytes) || !uses_.memory.CanLend(job.borrowed_bytes);
}

std::optional<Compactor::CatchUpJob> Compactor::PickForCatchUp(Depth depth,
                                                               CatchUp& catch_up) const {
  const SchedulingFacts facts = CurrentSchedulingFacts();
  const CatchUpFacts run{
      .inherited_below = catch_up.inherited_below(),
      .combined_bytes_max = catch_up.CombinedBytesMax(),
      .may_download = facts.has_cold_tables && catch_up.MayDownload(setup_.Now())};
  for (const CatchUpGoal goal : {CatchUpGoal::kSpace, CatchUpGoal::kAnyWork}) {
    const PickRules rules = CatchUpRules(facts, depth, goal, run);
    if (std::optional<Decision> decision = Pick(depth, rules)) {
      if (const std::optional<StepLimits> steps =
              goal == CatchUpGoal::kSpace ? catch_up.TrySpendOnSpace(*decision)
                                          : catch_up.TrySpend(*decision, *tree_.version())) {
        return CatchUpJob{*std::move(decision), *steps,
                          run.may_download && rules.cold_inputs == ColdInputs::kRead};
      }
    }
  }
  return std::nullopt;
}

Compactor::RunningJob Compactor::JobFor(const Decision& decision, Depth depth) const {
  const CompactionPlan& plan = decision.plan;
  const bool has_reserved_memory = std::ranges::none_of(running_, [depth](const RunningJob& job) {
    return job.depth == depth && job.borrowed_bytes == 0;
  });
  return {
      .depth = depth,
      .bounds = plan.kind == PlanKind::kBlobRewrite ? std::nullopt : std::optional(plan.bounds()),
      .blob_file = plan.blob_file,
      .space_bytes = std::max(plan.input_bytes(), static_cast<std::uint64_t>(decision.cost)),
      .borrowed_bytes = has_reserved_memory ? 0 : runner_.MemoryFor(plan),
      .is_settling = decision.reason == PickReason::kUnsettled,
      .is_for_scans = depth == Depth::kLevel0 && decision.reason == PickReason::kReclaim &&
                      BackgroundRules(CurrentSchedulingFacts(), depth).have_scans_paid};
}

// Work side by side holds several sets of outputs. They may take half of what is free, which leaves
// the reserve alone, and their share of a local limit.
bool Compactor::HasAmpleSpace(std::uint64_t more_bytes) const {
  for (const RunningJob& job : running_) {
    more_bytes += job.space_bytes;
  }
  return !uses_.reserve.is_nearly_full() && more_bytes <= uses_.reserve.available_bytes() / 2 &&
         more_bytes <= DiskShares(setup_.limits.local_bytes_max).uninstalled_bytes();
}

// `more_bytes` is the plan's disk space, unless a running job already counts it.
bool Compactor::CanSplit(const CompactionPlan& plan, std::uint64_t more_bytes) const {
  MutexLock lock(mutex_);
  return HasAmpleSpace(more_bytes) && uses_.memory.CanLend(runner_.MemoryFor(plan));
}

bool Compactor::TryBorrow(std::size_t bytes) {
  MutexLock lock(mutex_);
  if (!uses_.memory.CanLend(bytes)) {
    return false;
  }
  uses_.memory.Lend(bytes);
  return true;
}

JobControl Compactor::ControlFor(RunningJob& job) {
  JobControl control{
      .can_split = [this](const CompactionPlan& plan) { return CanSplit(plan, 0); },
      .try_borrow = [this](std::size_t bytes) { return TryBorrow(bytes); },
      .priority = [this] { return lane().work; },
      .lacks_time = [this] { return LacksTime(); },
      .must_yield =
          [this, &job, room = uses_.reserve.room_bytes()] {
            return is_suspended_ || (job.is_settling && MustSettlingYield(job, room));
          },
      .may_download = [this] { return MayDownload(); },
      .after_step = [this, &job](const std::string& next_key) { NoteStep(job, next_key); },
      .may_postpone_values = true};
  if (setup_.scheduler().threads() > 1) {
    control.needs_priority = [this] { return needs_priority_.load(); };
  }
  // When writes resume, they need the CPU more than an optional compaction does. A tiered level 0
  // is due before it is full.
  if (job.depth == Depth::kLevel0 && !IsLevel0Full() && !HasRangeDebt() &&
      !setup_.limits.For(*tree_.version()).is_tiered) {
    control.must_hurry = [this] { return MustRunFast(); };
  }
  return control;
}

// The program waits for the job, and writes nothing meanwhile. With an archive, the job has no
// slices, because other threads would read outside the LocalReadScope.
JobControl Compactor::ControlForCatchUp(const StepLimits& steps) {
  return {.can_split =
              [this](const CompactionPlan& plan) {
                return tree_.tables().tier() == nullptr && CanSplit(plan, 0);
              },
          .try_borrow = [this](std::size_t bytes) { return TryBorrow(bytes); },
          .steps = steps,
          .may_postpone_values = true,
          .may_call_program = false};
}

void Compactor::RunLevel0Task() {
  {
    const LocalReadScope local([this] { return MayDownload(); });
    UpdateAccounts();
  }
  FlushIfThatReleasesHistory();
  FlushIfThatFreesMuch();
  FlushAheadOfLevel0();
  RunBackgroundJob(Depth::kLevel0);
  MutexLock lock(mutex_);
  StartTasks();
}

void Compactor::RunDeepTask() {
  RunBackgroundJob(Depth::kDeep);
  MutexLock lock(mutex_);
  StartTasks();
  --deep_tasks_;
  changed_.NotifyAll();
}

// An optional job is charged in advance, or all threads would overdraw the budget. What it has
// really written replaces that estimate.
void Compactor::RunBackgroundJob(Depth depth) {
  std::optional<Decision> decision;
  RunningJobs::iterator job;
  {
    MutexLock lock(mutex_);
    is_deep_task_queued_ = is_deep_task_queued_ && depth != Depth::kDeep;
    if (manual_ > 0 || is_suspended_ || !MayStartJob(depth)) {
      return;
    }
    decision = PickInBackground(depth);
    if (!decision) {
      return;
    }
    job = BeginJob(*decision, depth);
    if (decision->reason == PickReason::kReclaim || job->is_settling) {
      budget_.Spend(decision->cost);
    }
    StartTasks();
  }
  RunJob(std::move(decision->plan), job, ControlFor(*job),
         [&](const JobEnd& end) FIRN_REQUIRES(mutex_) {
           if (end.has_only_sampled || decision->reason == PickReason::kReclaim) {
             budget_.Spend(static_cast<double>(end.bytes_written) - decision->cost);
           }
         });
}

bool Compactor::RunCatchUpJob(Depth depth, CatchUp& catch_up) {
  std::optional<CatchUpJob> picked;
  RunningJobs::iterator job;
  {
    MutexLock lock(mutex_);
    picked = MayStartJob(depth) ? PickForCatchUp(depth, catch_up) : std::nullopt;
    if (!picked) {
      return false;
    }
    job = BeginJob(picked->decision, depth);
  }
  // A table may be evicted or found damaged during a job that was picked to need no download.
  const LocalReadScope local(
      [&] { return picked->may_download && catch_up.MayDownload(setup_.Now()); });
  const JobControl control = ControlForCatchUp(picked->steps);
  return RunJob(std::move(picked->decision.plan), job, control, [&](const JobEnd& end) {
    if (end.has_only_sampled || end.has_found_damage) {
      catch_up.RefundLastJob();
    }
  });
}

bool Compactor::MayStartJob(Depth depth) {
  return !stopped_ && setup_.live->auto_compaction && StateOf(depth).backoff.IsDue(setup_.Now());
}

Compactor::RunningJobs::iterator Compactor::BeginJob(const Decision& decision, Depth depth) {
  ++StateOf(depth).jobs;
  const auto job = running_.insert(running_.end(), JobFor(decision, depth));
  AssertIsDisjoint(*job);
  uses_.memory.Lend(job->borrowed_bytes);
  return job;
}

bool Compactor::RunJob(CompactionPlan plan, RunningJobs::iterator job, const JobControl& control,
                       const std::function<void(const JobEnd&)>& charge) {
  if (job->borrowed_bytes > 0) {
    uses_.memory.SizeCache();
  }
  DepthState& state = StateOf(job->depth);
  const std::vector<TableNumber> inputs = plan.input_numbers();
  const Result<CompactionResult> result = runner_.Run(std::exchange(plan, {}), control);
  // Damaged inputs are skipped immediately, and kNoSpace is transient. Only kIo, a write failure,
  // stops writes.
  const bool has_yielded =
      !result && result.error().code == ErrorCode::kBusy && (job->is_settling || is_suspended_);
  const bool has_found_damage =
      !result && !has_yielded && salvager_.NoteDamage(result.error(), inputs);
  if (result || has_yielded || has_found_damage) {
    state.backoff.NoteSuccess();
  } else {
    state.backoff.NoteFailure(setup_.Now(), setup_.FreeBytes());
    if (result.error().code == ErrorCode::kIo) {
      uses_.background_error.Stop(result.error());
    }
  }
  {
    MutexLock lock(mutex_);
    uses_.memory.TakeBack(job->borrowed_bytes);
    if (job->is_settling) {
      has_yielded ? budget_.NoteSettlingCancelled(setup_.Now()) : budget_.NoteSettled();
    }
    const std::uint64_t written = result ? result->bytes_written : 0;
    if (job->is_for_scans) {
      scan_job_bytes_ = written;
      user_bytes_at_scan_job_ = uses_.counters.user_bytes;
    }
    charge({.bytes_written = written,
            .has_only_sampled = job->is_settling && result && written == 0,
            .has_found_damage = has_found_damage});
    running_.erase(job);
    changed_.NotifyAll();
  }
  runner_.DeleteInputs();
  uses_.after_job();
  --state.jobs;
  return result || has_found_damage;
}

void Compactor::AssertIsDisjoint(const RunningJob& job) const {
  for (const RunningJob& other : running_) {
    if (&other == &job) {
      continue;
    }
    if (!job.bounds) {
      FIRN_INVARIANT("I-C13", job.blob_file != other.blob_file, job.blob_file);
    } else if (other.bounds) {
      FIRN_INVARIANT("I-C13", !job.bounds->ConflictsWith(*other.bounds), job.bounds->level,
                     other.bounds->level);
    }
  }
}

// Lets other jobs compact the outputs so far.
void Compactor::NoteStep(RunningJob& job, const std::string& next_key) {
  MutexLock lock(mutex_);
  job.bounds->range.smallest = std::max(job.bounds->range.smallest, next_key);
  StartTasks();
}

void Compactor::RecheckFreeSpace() {
  for (Backoff* backoff : {&level0_.backoff, &deep_.backoff}) {
    if (backoff->waiting()) {
      backoff->NoteFree(setup_.Now(), setup_.FreeBytes());
    }
  }
}

bool Compactor::IsFlushOfDeletesDue(const View& view, bool has_waited) const {
  constexpr std::uint64_t kManyTombstones = 16'384;
  constexpr std::uint64_t kEntriesPerTombstoneMax = 8;
  const std::uint64_t tombstones = view.active->tombstone_count();
  if ((setup_.options.wal || setup_.environment.holds_reserve) && setup_.live->auto_compaction &&
      uses_.reserve.is_nearly_full() && has_waited &&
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

// Ingested tables go above any level that they overlap. So they can meet the output of a settling
// job only if they fit between two of its inputs.
Result<void> Compactor::BeginManual(const std::optional<KeyRange>& ingested) {
  {
    MutexLock lock(mutex_);
    ++manual_;  // Prevents new background jobs.
    for (RunningJob& job : running_) {
      job.must_yield |= !ingested || (job.is_settling && job.bounds &&
                                      IsInGap(*ingested, *job.bounds, *tree_.version()));
    }
  }
  setup_.housekeeping->Wake();
  if (!ingested) {
    AwaitTasks();
  }
  MutexLock lock(mutex_);
  const auto may_continue = [](const RunningJob& job) {
    return job.is_settling && !job.must_yield;
  };
  setup_.scheduler().Wait(mutex_, changed_, [&]() FIRN_REQUIRES(mutex_) {
    return stopped_ || (!manual_runs_ && std::ranges::all_of(running_, may_continue));
  });
  if (stopped_) {
    --manual_;
    return Error{ErrorCode::kClosed, "the database was closed"};
  }
  FIRN_INVARIANT("I-C13", ingested || running_.empty(), running_.size());
  manual_runs_ = true;
  return {};
}

void Compactor::EndManual() {
  runner_.DeleteInputs();
  MutexLock lock(mutex_);
  --manual_;
  manual_runs_ = false;
  changed_.NotifyAll();
}

Result<void> Compactor::RunIngestion(const std::optional<KeyRange>& range, std::uint64_t bytes,
                                     const std::function<Result<void>()>& action) {
  FIRN_TRY(BeginManual(range));
  Result<void> result = action();
  ingested_bytes_ += bytes;
  EndManual();
  Schedule();
  return result;
}

bool Compactor::Suspend() {
  MutexLock lock(mutex_);
  is_suspended_ = manual_ == 0;
  pacer_.set_unlimited(is_suspended_);
  return is_suspended_;
}

void Compactor::Resume() {
  pacer_.set_unlimited(false);
  is_suspended_ = false;
  Schedule();
}

void Compactor::RunCatchUp(CatchUp& catch_up, const std::function<void()>& flush) {
  if (!BeginManual(std::nullopt)) {
    return;
  }
  {
    MutexLock lock(mutex_);
    BeginSettling(catch_up.inherited_below());
    are_accounts_stale_ = true;  // Data may have expired since the last tick.
  }
  UpdateAccountsForCatchUp();
  const bool are_deletes_due = IsFlushOfDeletesDue(*tree_.view().Get(), /*has_waited=*/true);
  if (are_deletes_due || WouldFlushFreeMuch(setup_.live->compact_when_idle ? 1 : 0)) {
    flush();
    UpdateAccountsForCatchUp();
  }
  while (RunCatchUpJob(Depth::kLevel0, catch_up) || RunCatchUpJob(Depth::kDeep, catch_up)) {
    UpdateAccountsForCatchUp();
  }
  accountant_.ForgetTables();  // Background jobs can read cold tables and fold all operands.
  EndManual();
}

Result<CompactionResult> Compactor::Run(const Planner& plan) {
  FIRN_TRY(BeginManual(std::nullopt));
  Result<CompactionResult> result = CompactionResult{};
  if (is_suspended_) {
    result = Error{ErrorCode::kClosed, "the database was closed"};
  } else if (auto planned = plan(); !planned) {
    result = std::move(planned).error();
  } else if (*planned) {
    // The load before it may not have been seen to end, so only new writes count.
    const auto lacks_time = [this, before = uses_.counters.user_bytes.load()] {
      return is_load_heavy_ && uses_.counters.user_bytes - before > uses_.memory.memtable_bytes();
    };
    const JobControl control{
        .can_split =
            [this](const CompactionPlan& step) { return CanSplit(step, step.input_bytes()); },
        .try_borrow = [this](std::size_t bytes) { return TryBorrow(bytes); },
        .lacks_time = lacks_time,
        .may_download = [this] { return MayDownload(); }};
    result = RunManualCompaction(*std::exchange(*planned, std::nullopt),
                                 {setup_, tree_, runner_, salvager_, control});
  }
  EndManual();
  Schedule();
  return result;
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

// Whether the running level-0 compaction is holding anything up, or the CPU is idle anyway.
bool Compactor::MustRunFast() const {
  MutexLock lock(mutex_);
  return budget_.load() == 0 || had_scans_paid_ || stopped_ || manual_ > 0 || IsLevel0Full() ||
         uses_.reserve.is_nearly_full();
}

// Close waits for the work that it has stopped. A catch-up has a deadline instead.
bool Compactor::MayDownload() const { return !is_suspended_ && !pacer_.is_cancelled(); }

bool Compactor::LacksTime() const { return is_load_heavy_ || is_overdue_; }

// The job may hold a table or the thread that level 0 needs. It was admitted with three quarters of
// the room for its outputs, so only other writers can leave it short of space.
bool Compactor::MustSettlingYield(const RunningJob& job, std::uint64_t room_at_start) const {
  MutexLock lock(mutex_);
  if (job.must_yield ||
      (uses_.reserve.is_nearly_full() && uses_.reserve.room_bytes() < room_at_start / 8)) {
    return true;
  }
  return IsLevel0Full() && (LacksTime() || setup_.scheduler().threads() == 1 ||
                            (JobsIn(Depth::kLevel0) == 0 && !IsDue(Depth::kLevel0)));
}

bool Compactor::HasRangeDebt() const {
  return tree_.version()->range_tombstones().memory_bytes() > uses_.memory.RangeTombstoneBytesMax();
}

bool Compactor::IsLevel0Full() const {
  return Level0Fullness(*tree_.version(), setup_.limits) >= 1;
}

}  // namespace firn
