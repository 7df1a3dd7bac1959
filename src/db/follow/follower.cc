// SPDX-License-Identifier: Apache-2.0
#include "db/follow/follower.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/epoch.h"
#include "db/write/change_log.h"
#include "db/write/insert_operation.h"
#include "env/directory_watch.h"
#include "format/keyspace.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr std::chrono::seconds kRefreshInterval{1};
constexpr std::chrono::seconds kTidyInterval{1};
constexpr std::chrono::milliseconds kRetryDelay{50};
constexpr std::chrono::milliseconds kSleepCheckInterval{50};
constexpr std::chrono::seconds kOpenTimeout{60};
// For how long reads go on while every attempt to follow fails.
constexpr std::chrono::seconds kFailureGrace{5};
constexpr std::size_t kPrepareEveryBytes = 256 << 10;

// Inserts whole records into one memtable. Their bytes must stay valid until Drain.
class RecordInserter {
 public:
  RecordInserter(Memtable& memtable, const InsertContext& context, const VersionEdit& tree)
      : queue_(memtable),
        context_(context),
        retention_(tree.change_retention.value_or(std::chrono::seconds(0))) {}

  // Returns the record's last sequence.
  Result<SequenceNumber> Insert(const TailRecord& record) {
    SequenceNumber last{record.first.value - 1};
    FIRN_TRY(VisitOperations(record.operations, [&](const BatchOperation& operation) {
      last = last.Next();
      InsertOperation(operation, last, queue_, context_);
      drops_keyspace_ =
          drops_keyspace_ || (operation.kind == Kind::kDelete && IsKeyspaceKey(operation.key) &&
                              NumberOf(operation.key) == 0);
      return Result<void>();
    }));
    if (retention_.count() > 0) {
      Drain();
      InsertChange(queue_.memtable(), {record.first, last, record.operations},
                   context_.setup.UnixNow(), retention_);
    }
    return last;
  }
  void Drain() { queue_.Drain(); }
  bool drops_keyspace() const { return drops_keyspace_; }

 private:
  InsertionQueue queue_;
  const InsertContext context_;
  const std::chrono::seconds retention_;
  bool drops_keyspace_ = false;
};

// Returns the edit that turns `version` into `tree`. Tables in both keep their cached blocks.
VersionEdit EditTowards(const VersionEdit& tree, const Version& version) {
  std::map<TableName, std::pair<int, const TableMeta*>> known;  // With their levels.
  version.ForEachFile(
      [&known](int level, const TableMeta& table) { known[table.name] = {level, &table}; });
  VersionEdit edit;
  for (const VersionEdit::Added& added : tree.added) {
    const auto found = known.find(added.table.name);
    const bool has_level = !added.table.name.is_blob_file() && !added.table.empty();
    if (found != known.end() && (found->second.first == added.level || !has_level) &&
        found->second.second->consumed_below == added.table.consumed_below) {
      known.erase(found);
    } else {
      edit.added.push_back(added);
    }
  }
  for (const auto& [name, place] : known) {
    edit.removed.push_back({.level = place.first, .table = name});
  }
  edit.range_tombstones = tree.range_tombstones.Only(
      [](const RangeTombstone&) { return true; },
      [newest = version.newest_range_tombstone()](const RangeTombstone& range) {
        return range.sequence > newest;
      });
  edit.readers = {kSequenceMax};  // Snapshots keep their own View.
  edit.applied_index = tree.applied_index;
  edit.replica_state = tree.replica_state;
  return edit;
}

// Returns an alias of `version` that also keeps `files` alive.
std::shared_ptr<const Version> WithPins(std::shared_ptr<const Version> version,
                                        std::shared_ptr<const void> files) {
  const Version* const pointer = version.get();
  using Owner = std::pair<std::shared_ptr<const Version>, std::shared_ptr<const void>>;
  return {std::make_shared<Owner>(std::move(version), std::move(files)), pointer};
}

}  // namespace

Follower::Follower(const EngineSetup& setup, Tree& tree, const Dependencies& uses,
                   std::unique_ptr<FollowSource> source)
    : setup_(setup), tree_(tree), uses_(uses), source_(std::move(source)) {}

Result<void> Follower::Start(std::chrono::milliseconds poll_interval) {
  FIRN_TRY(CatchUp(kOpenTimeout));
  poll_interval_ = poll_interval;
  if (poll_interval.count() > 0) {
    StartPolling();
  }
  return {};
}

void Follower::Stop() {
  is_stopped_ = true;
  {
    MutexLock lock(mutex_);
    source_.reset();
  }
  {
    MutexLock lock(status_mutex_);
    if (armed_ != nullptr) {
      armed_->Interrupt();
    }
  }
  sleeper_.Stop();
  poller_.Stop();
  tidier_.Stop();
  preparer_.Stop();
}

void Follower::StartPolling() {
  MutexLock lock(mutex_);
  may_sleep_at_ = setup_.Now() + kSleepCheckInterval;
  poller_.Start(poll_interval_);
}

Result<void> Follower::CatchUp(std::chrono::milliseconds timeout) {
  const std::chrono::nanoseconds start = setup_.Now();
  const std::uint64_t request = ++requests_;
  ++waiting_;
  MutexLock lock(mutex_);
  --waiting_;
  if (served_requests_ >= request) {  // By a call that began to read after this one arrived.
    return {};
  }
  const std::uint64_t serves = requests_;
  const auto is_late = [&] {
    return std::chrono::floor<std::chrono::milliseconds>(setup_.Now() - start) > timeout;
  };
  FIRN_TRY_ASSIGN(const bool has_caught_up, Advance(/*refreshes=*/true, is_late));
  if (!has_caught_up) {
    return Error{ErrorCode::kBusy, setup_.directory + ": the reader has not caught up within " +
                                       std::to_string(timeout.count()) +
                                       " ms: retry, and give it more CPU"};
  }
  served_requests_ = serves;
  return {};
}

ReaderStatus Follower::GetStatus() const {
  MutexLock lock(status_mutex_);
  const bool is_current = armed_ != nullptr && !armed_->Await({});
  return {.sequence = tree_.ReadableSequence().value,
          .lag = is_current ? std::chrono::nanoseconds(0) : setup_.Now() - caught_up_at_,
          .error = error_};
}

void Follower::Poll() {
  const bool has_failed = [this] {
    MutexLock lock(status_mutex_);
    return error_.has_value();
  }();
  MutexLock lock(mutex_);
  const std::chrono::nanoseconds now = setup_.Now();
  if (has_failed && now - refreshed_at_ < kRetryDelay) {
    return;
  }
  const bool refreshes = has_failed || now - refreshed_at_ >= kRefreshInterval;
  const auto has_successor = [this] { return waiting_ > 0; };
  if (Advance(refreshes, has_successor).value_or(false) && now >= may_sleep_at_) {
    may_sleep_at_ = now + kSleepCheckInterval;
    if (source_->WatchIfAtRest() != nullptr) {
      sleeper_.Schedule();
    }
  }
}

// Still looks once a second, in case the file system does not report all changes.
void Follower::Sleep() {
  poller_.Suspend();
  while (const std::shared_ptr<DirectoryWatch> watch = ArmWatch()) {
    const bool has_changed = watch->Await(kRefreshInterval);
    MutexLock lock(status_mutex_);
    armed_ = nullptr;
    if (has_changed) {
      break;
    }
  }
  StartPolling();
  Poll();
}

std::shared_ptr<DirectoryWatch> Follower::ArmWatch() {
  MutexLock lock(mutex_);
  std::shared_ptr<DirectoryWatch> watch = is_stopped_ ? nullptr : source_->WatchIfAtRest();
  if (watch == nullptr || !watch->Arm() ||
      !Advance(/*refreshes=*/true, [this] { return waiting_ > 0; }).value_or(false) ||
      source_->WatchIfAtRest() == nullptr) {
    return nullptr;
  }
  MutexLock status_lock(status_mutex_);
  armed_ = watch;
  return watch;
}

Result<bool> Follower::Advance(bool refreshes, const std::function<bool()>& gives_up) {
  Error closed{ErrorCode::kClosed, "the database is closed"};
  if (is_stopped_) {
    return closed;
  }
  const std::chrono::nanoseconds start = setup_.Now();
  if (start - tidied_at_ >= kTidyInterval) {
    tidied_at_ = start;
    is_idle_ = std::exchange(applied_when_tidied_, applied_) == applied_;
    tidier_.Schedule();
  }
  Result<bool> has_caught_up = false;
  if (refreshes) {
    refreshed_at_ = start;
    followed_time_.reset();  // On another machine than the writer, follow each step of the clock.
    if (Result<void> refreshed = source_->Refresh(); !refreshed) {
      has_caught_up = std::move(refreshed).error();
    }
  }
  while (has_caught_up && !*has_caught_up) {
    const SequenceNumber before = tree_.ReadableSequence();
    has_caught_up = is_stopped_ ? closed : RunRound();
    if (tree_.ReadableSequence() != before) {
      uses_.snapshots.watchers().WakeAll();
    }
    if (gives_up()) {
      break;
    }
  }
  if (!has_caught_up && !is_stopped_) {
    NoteFailure(has_caught_up.error(), start);
  }
  MutexLock lock(status_mutex_);
  error_ = has_caught_up ? std::nullopt : std::optional(has_caught_up.error());
  if (has_caught_up && *has_caught_up) {
    caught_up_at_ = start;
  }
  return has_caught_up;
}

// kNotFound means that the database is gone or has another history. A read must not return that
// code, which its caller would take for a missing keyspace or key.
void Follower::NoteFailure(const Error& error, std::chrono::nanoseconds start) {
  const std::chrono::nanoseconds since = failing_since_.value_or(start);
  failing_since_ = since;
  if (refuses_reads_ ||
      (error.code != ErrorCode::kNotFound && setup_.Now() - since < kFailureGrace)) {
    return;
  }
  refuses_reads_ = true;
  tree_.SetFollowError(
      Error{error.code == ErrorCode::kCorruption ? error.code : ErrorCode::kUnavailable,
            "the reader cannot follow its writer, so its data is outdated: " + error.context});
  uses_.snapshots.watchers().WakeAll();
}

// A read may fail because the writer has deleted a file. The tree has then changed, and the next
// round does not need the file.
Result<bool> Follower::RunRound() {
  if (failure_) {
    return *failure_;
  }
  Result<TailChunk> chunk = TailChunk{};
  if (const Result<void> has_room = CheckMemory(); !has_room) {
    chunk = has_room.error();
  } else if (installed_ != nullptr) {
    chunk = source_->ReadLog(applied_);
  }
  FIRN_TRY_ASSIGN(const std::shared_ptr<const VersionEdit> tree, source_->ReadTree());
  if (const TimeRecord time = source_->time(); time != followed_time_) {
    followed_time_ = time;
    setup_.time->Continue(time);
  }
  const bool has_changed = tree != installed_;
  if (has_changed) {
    const Result<bool> has_reread = Install(tree);
    if (!has_reread) {
      FIRN_TRY_ASSIGN(const auto newer, source_->ReadTree());
      return newer != tree ? Result<bool>(false) : has_reread.error();
    }
    if (!chunk || *has_reread) {
      return false;
    }
  }
  FIRN_TRY(chunk);
  FIRN_TRY(Apply(chunk->records));
  const bool has_caught_up = chunk->is_last && !has_changed;
  if (has_caught_up && std::exchange(refuses_reads_, false)) {
    tree_.SetFollowError(std::nullopt);
  }
  if (may_have_dropped_keyspaces_ && !refuses_reads_) {  // NoteDropped reads.
    FIRN_TRY(uses_.keyspaces.NoteDropped());
    may_have_dropped_keyspaces_ = false;
  }
  if (has_caught_up) {
    failing_since_.reset();
  }
  return has_caught_up;
}

Result<void> Follower::CheckMemory() const {
  const std::shared_ptr<const View> view = tree_.view().Get();
  std::size_t bytes = view->active->memory_bytes();
  for (const FrozenMemtable& frozen : view->frozen_newest_first) {
    bytes += frozen.memtable->memory_bytes();
  }
  const std::size_t budget = uses_.memory.budget();
  if (bytes <= budget / 4 * 3) {
    return {};
  }
  return Error{ErrorCode::kNoSpace,
               setup_.directory + ": the writer's unflushed writes exceed three quarters of this " +
                   "reader's memory_budget_bytes of " + std::to_string(budget) +
                   ": raise it to the writer's, or flush the writer"};
}

Result<void> Follower::Apply(std::span<const TailRecord> records) {
  // The tree may be newer than the first records.
  while (!records.empty() && records.front().first <= applied_) {
    records = records.subspan(1);
  }
  for (const TailRecord& record : records) {
    bytes_since_prepared_ += record.operations.size();
  }
  if (bytes_since_prepared_ >= kPrepareEveryBytes) {
    bytes_since_prepared_ = 0;
    preparer_.Schedule();
  }
  while (!records.empty()) {
    std::shared_ptr<Memtable> active = tree_.view().Get()->active;
    const auto needs_new = [&] {
      return records.front().starts_memtable || uses_.memory.IsFull(*active);
    };
    if (needs_new() && !active->empty()) {
      Freeze();
      active = tree_.view().Get()->active;
    }
    RecordInserter inserter(*active, {setup_, &tree_.view()}, *installed_);
    do {
      const Result<SequenceNumber> last = inserter.Insert(records.front());
      if (!last) {
        failure_ = {last.error().code, setup_.directory + ": write " +
                                           std::to_string(records.front().first.value) + ": " +
                                           last.error().context};
        break;
      }
      applied_ = *last;
      records = records.subspan(1);
    } while (!records.empty() && !needs_new());
    inserter.Drain();
    uses_.memory.NoteActive(*active);
    uses_.memory.MakeRoomForWrite(0);
    may_have_dropped_keyspaces_ = may_have_dropped_keyspaces_ || inserter.drops_keyspace();
    uses_.snapshots.latest_sequence().store(applied_.value, std::memory_order_release);
    if (failure_) {
      return *failure_;
    }
  }
  return {};
}

void Follower::Freeze() {
  std::shared_ptr<const Memtable> full = tree_.view().Get()->active;
  uses_.memory.NoteFrozen(full);
  tree_.Freeze({.memtable = std::move(full),
                .ticket = next_ticket_++,
                .next_wal = {},
                .last_sequence = applied_,
                .applied = {}},
               uses_.memory.NewMemtable());
  tidier_.Schedule();
}

Result<bool> Follower::Install(const std::shared_ptr<const VersionEdit>& tree) {
  const SequenceNumber flushed = tree->last_sequence.value_or(SequenceNumber{});
  if (flushed < flushed_) {
    return LostWrites();
  }
  FIRN_TRY_ASSIGN(Pins pins, PinFiles(*tree));
  const std::shared_ptr<const View> before = tree_.view().Get();
  FIRN_TRY_ASSIGN(std::shared_ptr<const Version> version,
                  tree_.VersionAfter(EditTowards(*tree, *before->version)));
  std::vector<FrozenMemtable> frozen = before->frozen_newest_first;
  std::shared_ptr<Memtable> active = before->active;
  SequenceNumber dropped = flushed_;
  while (!frozen.empty() && frozen.back().last_sequence <= flushed) {
    dropped = frozen.back().last_sequence;
    frozen.pop_back();
  }
  const bool is_split = dropped < flushed && flushed < applied_;
  if (is_split && !frozen.empty()) {
    FIRN_TRY_ASSIGN(frozen.back().memtable, Reread(flushed, frozen.back().last_sequence));
    uses_.memory.NoteFrozen(frozen.back().memtable);
  } else if (is_split) {
    FIRN_TRY_ASSIGN(active, Reread(flushed, applied_));
  } else if (installed_ == nullptr || (applied_ <= flushed && !active->empty())) {
    active = uses_.memory.NewMemtable();
  }
  if (active != before->active) {
    uses_.memory.NoteFrozen(before->active);  // Snapshots may keep it alive.
  }
  uses_.memory.NoteActive(*active);
  may_have_dropped_keyspaces_ = may_have_dropped_keyspaces_ || flushed > applied_;
  installed_ = tree;
  pins_ = std::make_shared<const Pins>(std::move(pins));
  flushed_ = flushed;
  applied_ = std::max(applied_, flushed);
  uses_.memory.NoteRangeTombstones(version->range_tombstones());
  tree_.Replace(WithPins(std::move(version), pins_), std::move(frozen), std::move(active),
                applied_);
  uses_.snapshots.latest_sequence().store(applied_.value, std::memory_order_release);
  tidier_.Schedule();
  return is_split;
}

Result<Follower::Pins> Follower::PinFiles(const VersionEdit& tree) {
  Pins pins;
  for (const VersionEdit::Added& added : tree.added) {
    const TableName& name = added.table.name;
    if (const auto found = pins_->find(name); found != pins_->end()) {
      pins.insert(*found);
    } else {
      FIRN_TRY_ASSIGN(pins[name], source_->Pin(name));
    }
  }
  return pins;
}

Result<std::shared_ptr<Memtable>> Follower::Reread(SequenceNumber flushed, SequenceNumber last) {
  std::shared_ptr<Memtable> memtable = uses_.memory.NewMemtable();
  RecordInserter inserter(*memtable, {setup_}, *installed_);
  for (SequenceNumber reached = flushed; reached < last;) {
    FIRN_TRY_ASSIGN(const TailChunk chunk, source_->ReadLog(reached));
    for (const TailRecord& record : chunk.records) {
      if (reached < last) {
        FIRN_TRY_ASSIGN(reached, inserter.Insert(record));
      }
    }
    inserter.Drain();
    if (reached > last || (reached < last && chunk.is_last)) {
      return LostWrites();
    }
  }
  return memtable;
}

Error Follower::LostWrites() const {
  return {ErrorCode::kNotFound,
          setup_.directory + ": has lost writes that this reader saw: open a new reader"};
}

void Follower::PrepareMemory() {
  if (!tree_.view().Get()->active->has_large_records()) {
    uses_.memory.PrepareChunk();
  }
}

void Follower::Tidy() {
  if (EpochRetiredBytes() > 0) {
    CollectEpochs();
  }
  uses_.memory.SizeCache();
  if (is_idle_.exchange(false)) {
    uses_.memory.ReleaseSpareMemory();
  }
}

}  // namespace firn
