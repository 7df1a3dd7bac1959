// SPDX-License-Identifier: Apache-2.0
#include "db/write/write_path.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "db/write/add_check.h"
#include "db/write/change_log.h"
#include "db/write/insert_operation.h"
#include "db/write/keyspaces.h"
#include "format/entry.h"
#include "wal/operations.h"

namespace firn {

namespace {

// Requests are appended as one record up to this size, and more follow in the next.
constexpr std::size_t kRecordBytesSoft = std::size_t{1} << 20;

// A request of this size is checked against the disk space first, and has a record of its own.
constexpr std::size_t kChargedBytesMin = std::size_t{64} << 10;

// Writes are charged to the disk space at this interval. It is half of the smallest log segment, so
// that a charge follows each new segment.
constexpr std::size_t kChargeIntervalBytes = std::size_t{32} << 10;

constexpr std::uint64_t kCopiesOnDisk = 2;  // In the log, and in the flush that frees the log.

// From this size, the device writes a round's records while the memtable takes them.
constexpr std::uint64_t kOverlappedBytesMin = 4 << 10;

// A round waits for its writers for this part of the last sync, and at most this long.
constexpr int kWaitsPerSync = 4;
constexpr std::chrono::nanoseconds kRoundWaitMax = std::chrono::microseconds(500);

// Takes a sequence and changes nothing.
std::string NoOperation() {
  std::string operation;
  EncodeRangeDelete(operation, "", "");
  return operation;
}

// On failure, stores the error in the request, which is then not written.
bool MeetsPrecondition(CommitRequest& request) {
  if (request.precondition != nullptr) {
    request.result = (*request.precondition)();
    return request.result.has_value();
  }
  return true;
}

// Estimates how much the request adds to a memtable.
std::size_t MemtableBytesOf(const CommitRequest& request) {
  return request.user_bytes() +
         request.range_deletes * (RangeHistory::kTombstoneBytes + Memtable::kRangeFlushBytes);
}

// Returns how many leading requests share one log record.
std::size_t CountForOneRecord(CommitQueue::Group requests) {
  const bool requires_log_sync = requests.front()->requires_log_sync;
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const CommitRequest* request : requests) {
    // Non-durable writes are visible immediately, durable ones only after the sync.
    const bool is_first = count == 0;  // The first request is already checked.
    if (request->user_bytes() >= kChargedBytesMin) {
      return std::max<std::size_t>(count, 1);
    }
    if (request->exclusive != nullptr || request->FindDropped() != nullptr ||
        ((request->precondition != nullptr || request->adds != nullptr) && !is_first) ||
        (request->requires_log_sync && !requires_log_sync) ||
        (bytes > 0 && bytes + MemtableBytesOf(*request) > kRecordBytesSoft)) {
      break;
    }
    bytes += MemtableBytesOf(*request);
    ++count;
  }
  return count;
}

bool Overlaps(const KeyRange& range, std::string_view smallest, std::string_view largest) {
  return smallest <= range.largest && range.smallest <= largest;
}

// Returns how many leading requests the gate does not stop.
std::size_t CountUnheld(const WriteGate& gate, CommitQueue::Group requests) {
  std::size_t count = 0;
  while (count < requests.size() && !gate.Stops(*requests[count])) {
    ++count;
  }
  return count;
}

bool HasPuts(const CommitRequest& request) {
  if (request.operations.empty()) {
    return request.kind != Kind::kDelete;
  }
  bool puts = false;
  static_cast<void>(VisitOperations(request.operations, [&puts](const BatchOperation& operation) {
    puts = puts || (operation.kind != Kind::kDelete && operation.kind != Kind::kRangeDelete);
    return Result<void>();
  }));
  return puts;
}

Result<void> CheckRequest(const CommitRequest& request, const WriteOptions& options,
                          const Options& database) {
  auto invalid = [](std::string why) { return Error{ErrorCode::kInvalidArgument, std::move(why)}; };
  if (request.key.size() > kKeyBytesMax) {
    return invalid("key of " + std::to_string(request.key.size()) + " bytes exceeds the limit of " +
                   std::to_string(kKeyBytesMax));
  }
  if (request.value.size() > kValueBytesMax) {
    return invalid("value of " + std::to_string(request.value.size()) +
                   " bytes exceeds the limit of " + std::to_string(kValueBytesMax));
  }
  if (request.user_bytes() > kBatchBytesMax) {
    return invalid("write of " + std::to_string(request.user_bytes()) +
                   " bytes exceeds the limit of " + std::to_string(kBatchBytesMax));
  }
  if (options.applied_index && database.wal) {
    return invalid("applied_index requires option wal to be off");
  }
  if (!database.wal && !database.in_memory && options.durability == Durability::kDisk) {
    return invalid("durability kDisk requires option wal to be on");
  }
  return {};
}

Result<void> CheckOperations(CommitRequest& request) {
  request.range_deletes = 0;
  const Result<void> valid =
      VisitOperations(request.operations, [&](const BatchOperation& operation) -> Result<void> {
        request.has_operands = request.has_operands || operation.kind == Kind::kMerge;
        request.has_adds = request.has_adds || (request.has_operands && IsAdd(operation));
        if (operation.kind == Kind::kRangeDelete) {
          ++request.range_deletes;
          if (!operation.reaches_end && operation.value < operation.key) {
            const std::size_t prefix = IsKeyspaceKey(operation.key) ? kKeyspacePrefixBytes : 0;
            return Error{ErrorCode::kInvalidArgument,
                         "delete range has its end before its start: from \"" +
                             Printable(operation.key.substr(prefix), 32) + "\" to \"" +
                             Printable(operation.value.substr(prefix), 32) + "\""};
          }
        }
        return {};
      });
  return valid ? valid : Error{ErrorCode::kInvalidArgument, valid.error().context};
}

}  // namespace

void WritePath::Start(std::unique_ptr<Log> log, SequenceNumber last_sequence,
                      std::uint64_t ticket) {
  const std::shared_ptr<const View> view = tree_.view().Get();
  log_ = std::move(log);
  active_ = view->active;
  active_ticket_ = ticket;
  last_sequence_ = last_sequence.value;
  applied_ = view->version->applied();
  publisher_.Publish(last_sequence_);
}

void WritePath::StartPeriodicSync() {
  if (log_ != nullptr && setup_.options.sync_interval.count() > 0) {
    syncer_.Start(setup_.options.sync_interval);
  }
}

// On a nearly full disk, only deletes may use the rest.
Result<void> WritePath::CheckReserve(const CommitRequest& request) {
  if (uses_.reserve.IsUpdateDueAfter(request.user_bytes())) [[unlikely]] {
    if (log_ != nullptr) {
      log_->ReleaseSpareSegments();  // One large segment could take the room of a flush.
    }
    uses_.reserve.Update(ContentsOf(*tree_.view().Get()), SpaceReserve::Files::kKeep);
  }
  if (uses_.reserve.refuses_puts() && HasPuts(request)) [[unlikely]] {
    return uses_.reserve.PutError();
  }
  return {};
}

// Large puts that have all passed CheckReserve could spend the reserve together.
Result<void> WritePath::TakeDiskSpace(const CommitRequest& request) {
  SpaceReserve& reserve = uses_.reserve;
  const std::uint64_t needed = kCopiesOnDisk * request.user_bytes();
  if (IsNearReserve(needed) && HasPuts(request)) {
    UpdateReserveFor(needed);
    // A smaller put may overdraw, so that the disk counts as full and deletes get priority. It must
    // leave room for the flush, because nothing else frees the log.
    const std::uint64_t room = request.user_bytes() > kRecordBytesSoft
                                   ? reserve.room_bytes()
                                   : reserve.bytes_beside_flush();
    if (reserve.refuses_puts() || room < needed) {
      return reserve.PutError();
    }
  }
  return {};
}

// A fast writer can fill a small disk between two ticks.
void WritePath::ChargeWrites() {
  const std::uint64_t bytes = UserBytes() - std::exchange(charged_user_bytes_, UserBytes());
  if (log_ != nullptr) {
    uses_.reserve.DeductRoom(kCopiesOnDisk * bytes);
    ChargeNewSegment();
  }
  if (IsNearReserve(0)) {
    UpdateReserveFor(0);
  }
}

// A segment is preallocated, and a small memtable leaves most of it unused.
void WritePath::ChargeNewSegment() {
  if (std::exchange(charged_segment_, log_->current_segment()) != log_->current_segment()) {
    uses_.reserve.DeductRoom(log_->segment_bytes());
  }
}

// Whether `needed` bytes and the log's next segments could reach the reserve.
bool WritePath::IsNearReserve(std::uint64_t needed) const {
  const std::uint64_t log_ahead = 2 * std::max(setup_.options.memtable_bytes, kRecordBytesSoft);
  return log_ != nullptr && setup_.live->auto_compaction &&
         uses_.reserve.room_bytes() < needed + log_ahead;
}

// Releases the spare segment if a put needs its space, which may show only after the update.
void WritePath::UpdateReserveFor(std::uint64_t needed) {
  if (HasRoomForNextSegment(needed)) {
    uses_.reserve.Update(ContentsOf(*tree_.view().Get()), SpaceReserve::Files::kKeep);
  }
  if (!HasRoomForNextSegment(needed)) {
    log_->ReleaseSpareSegments();
    uses_.reserve.Update(ContentsOf(*tree_.view().Get()), SpaceReserve::Files::kKeep);
  }
}

bool WritePath::HasRoomForNextSegment(std::uint64_t needed) const {
  constexpr std::uint64_t kSegmentGrowth = 4;
  return uses_.reserve.room_bytes() >= needed + kSegmentGrowth * log_->segment_bytes();
}

// What a request refers to while it is written.
struct WritePath::Prepared {
  std::string stamped;
  std::optional<AddCheck> adds;
};

inline Result<void> WritePath::Prepare(CommitRequest& request, const WriteOptions& options,
                                       Prepared& prepared) {
  FIRN_TRY(CheckRequest(request, options, setup_.options));
  if (!request.operations.empty()) {
    FIRN_TRY(CheckOperations(request));
  }
  FIRN_TRY(CheckReserve(request));
  FIRN_TRY(uses_.background_error.CheckWritable());
  request.applied_index = options.applied_index;
  request.requires_log_sync =
      options.durability.value_or(setup_.live->durability) == Durability::kDisk && log_ != nullptr;
  // Operands carry their write time, which expiring values need.
  if (request.has_operands && !request.is_replayed) [[unlikely]] {
    request.operations = prepared.stamped = WithWriteTimes(request.operations, setup_.UnixNow());
    if (request.has_adds) {
      request.adds = &prepared.adds.emplace(setup_, tree_.view(), prepared.stamped);
    }
  }
  return {};
}

// Returns the outcome of a request that the leader has decided.
inline Result<void> WritePath::Finish(const CommitRequest& request) {
  if (!request.result) [[unlikely]] {
    return request.result;
  }
  if (AwaitsOwnSync(request)) [[unlikely]] {  // It has bypassed the SyncGroup, or that has failed.
    FIRN_TRY(SyncLog());
  }
  if (request.visible_sequence > 0 && !publisher_.IsVisible(request.visible_sequence))
      [[unlikely]] {
    FIRN_TRY(publisher_.Await(request.visible_sequence));
  }
  if (request.adds != nullptr) [[unlikely]] {
    FIRN_TRY(request.adds->refusal());  // Like a sum, it waits for the writes that it reveals.
  }
  if (uses_.controller.under_pressure() && request.may_wait) [[unlikely]] {
    ThrottleWriter(request.user_bytes());
  }
  if (request.range_deletes > 0 && request.may_wait) [[unlikely]] {
    ThrottleRangeDeletes(request.operations);
  }
  return {};
}

Result<void> WritePath::Write(CommitRequest& request, const WriteOptions& options) {
  const std::string_view operations = request.operations;
  Prepared prepared;
  FIRN_TRY(Prepare(request, options, prepared));
  if (request.adds != nullptr) [[unlikely]] {
    request.adds->ReadValues();
  }
  const Result<void> committed = CommitWhenRoom(request);
  Result<void> outcome = committed ? Finish(request) : committed;
  request.operations = operations;
  request.adds = nullptr;
  return outcome;
}

// No add reads its value first, so the leader sends back those whose values are not in memory.
void WritePath::WriteTogether(std::span<JoinedWrite* const> writes) {
  const auto prepared = std::make_unique_for_overwrite<Prepared[]>(writes.size());
  std::vector<CommitRequest*> requests;
  requests.reserve(writes.size());
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    CommitRequest& request = writes[i]->request;
    if (Result<void> valid = Prepare(request, writes[i]->options, prepared[i]); !valid) {
      writes[i]->outcome = std::move(valid);
    } else if (MustStall(bytes + MemtableBytesOf(request))) {
      request.must_retry = true;
    } else {
      bytes += MemtableBytesOf(request);
      requests.push_back(&request);
    }
  }
  MakeRoomInBudget(bytes);
  if (std::ranges::any_of(requests, &CommitRequest::requires_log_sync)) {
    sync_group_.Join(requests);
  } else {
    CommitAll(requests);
  }
  for (JoinedWrite* const write : writes) {
    if (!write->outcome && !write->request.must_retry && !write->request.is_held_back) {
      write->outcome = Finish(write->request);
    }
  }
}

inline void WritePath::MakeRoomInBudget(std::size_t bytes) {
  uses_.memory.MakeRoomForWrite(setup_.options.change_retention().count() > 0 ? 2 * bytes : bytes);
}

// Fails if a wait does. Otherwise the request has its result.
Result<void> WritePath::CommitWhenRoom(CommitRequest& request) {
  Stall stall;
  FIRN_TRY(TryCommit(request, stall));
  if (request.must_retry) [[unlikely]] {
    FIRN_TRY(RetryCommit(request, stall));
  }
  if (request.is_held_back) [[unlikely]] {
    return CommitThroughGate(request, stall);
  }
  return {};
}

inline Result<void> WritePath::TryCommit(CommitRequest& request, Stall& stall) {
  const std::size_t bytes = MemtableBytesOf(request);
  request.Renew();
  if (request.may_wait && (stall.turn ? NeedsFlush(bytes) : MustStall(bytes))) [[unlikely]] {
    FIRN_TRY(AwaitMemory(bytes, stall));
  }
  MakeRoomInBudget(bytes);
  // Others wait for a stalled writer's turn and for a hold, so neither should last a round longer.
  if (request.requires_log_sync && !stall.turn && !gate_.has_holds()) {
    sync_group_.Join(std::array{&request});
  } else {
    Commit(request);
  }
  return {};
}

// Repeats the commit for as long as it lacks memory or values, or finds writes paused.
Result<void> WritePath::RetryCommit(CommitRequest& request, Stall& stall) {
  while (request.must_retry) {
    FIRN_TRY(AwaitResume(request.adds));
    if (request.adds != nullptr && request.adds->needs_values()) {
      stall.turn.reset();  // Other stalled writers must not wait for this read.
      request.adds->ReadValues();
    }
    FIRN_TRY(TryCommit(request, stall));
  }
  return {};
}

// Any new write may pass the stalled ones if the memtable has room for them all. If it never
// could, busy writers would keep the queue alive for ever, and each write would cost a wake-up.
bool WritePath::MustStall(std::size_t bytes) const {
  if (const std::size_t queued = stalled_.bytes(); queued > 0) [[unlikely]] {
    return queued + bytes >= RoomBytes();
  }
  return lacks_memory_.load(std::memory_order_relaxed) && NeedsFlush(bytes);
}

// Returns once `own` has a result. As leader, commits the requests of other writers too.
void WritePath::Commit(CommitRequest& own) {
  Requests requests = queue_.Join(own);
  while (!requests.empty()) {
    const std::size_t done = CommitLeading(requests);
    requests = done < requests.size() ? requests.subspan(done) : queue_.Next(own);
  }
}

// Returns once all have a result.
void WritePath::CommitAll(Requests requests) {
  const Result<void> ran = RunExclusively([this, &requests]() -> Result<void> {
    last_of_round_ = requests.empty() ? nullptr : requests.back();
    while (!requests.empty()) {
      requests = requests.subspan(CommitLeading(requests));
    }
    last_of_round_ = nullptr;
    return {};
  });
  for (CommitRequest* request : requests) {  // Any are left only if the database is closed.
    request->result = ran;
  }
}

// After a failed sync the requests stay invisible, and each of their writers finds the error.
std::chrono::nanoseconds WritePath::LeadRound(Requests requests) {
  CommitAll(requests);
  const auto began = setup_.Now();
  if (std::ranges::any_of(requests, [this](const auto* each) { return AwaitsOwnSync(*each); })) {
    static_cast<void>(SyncLog());
  }
  return std::min((setup_.Now() - began) / kWaitsPerSync, kRoundWaitMax);
}

// Decides the first request, and those that can share its record. Returns their number.
std::size_t WritePath::CommitLeading(Requests requests) {
  CommitRequest& first = *requests.front();
  std::size_t done = 1;
  const bool has_holds = gate_.has_holds();
  if (closed_ || (is_closing_ && first.exclusive == nullptr)) {
    first.result = Error{ErrorCode::kClosed, "the database is closed"};
  } else if (first.exclusive != nullptr) {
    first.result = (*first.exclusive)();
  } else if (is_paused_.load(std::memory_order_acquire)) {
    first.must_retry = true;
  } else if (has_holds && gate_.Stops(first)) {
    first.is_held_back = true;
  } else if (const auto* dropped = first.FindDropped()) {
    first.result = DroppedKeyspace(*dropped);
  } else if (const std::string_view operations = first.operations;
             MeetsPrecondition(first) && (first.adds == nullptr || PassesAddCheck(first))) {
    done = CountForOneRecord(requests);
    if (has_holds) [[unlikely]] {
      done = 1 + CountUnheld(gate_, requests.subspan(1, done - 1));
    }
    if (Result<void> committed = CommitRecord(requests.first(done)); !committed) {
      for (CommitRequest* request : requests.first(done)) {
        request->result = committed;
      }
    }
    first.operations = operations;  // Without the puts of the AddCheck, in case it is repeated.
  }
  return done;
}

// If not, the request is not written. It must be repeated, or its AddCheck has the refusal.
bool WritePath::PassesAddCheck(CommitRequest& request) {
  if (HasOpenBulkLoad() && !TryAddDuringLoad(*request.adds)) [[unlikely]] {
    request.must_retry = true;
    return false;
  }
  const std::optional<std::string_view> operations = request.adds->Decide();
  if (!operations) {
    request.must_retry = request.adds->needs_values();
    request.visible_sequence = request.must_retry ? 0 : last_sequence_;
    return false;
  }
  request.operations = *operations;
  request.sum = request.adds->last_sum();
  if (request.sums != nullptr) {
    *request.sums = request.adds->AllSums();
  }
  return true;
}

// Whether a load may still join the tree below the next write. With a change log, none ever does.
bool WritePath::HasOpenBulkLoad() {
  if (last_bulk_load_.value != 0 && (setup_.options.change_retention().count() > 0 ||
                                     uses_.snapshots.BeforeBulkLoads() >= last_bulk_load_)) {
    last_bulk_load_ = {};
    MutexLock lock(pause_mutex_);
    added_.reset();
  }
  return last_bulk_load_.value != 0;
}

// No load may arrive below an add that has not seen it (I-E33). So the adds either keep the open
// loads from doing that, or wait for the one that already does.
bool WritePath::TryAddDuringLoad(const AddCheck& adds) {
  MutexLock lock(pause_mutex_);
  if (IsIngestingAt(&adds)) {
    return false;
  }
  if (!added_) {
    added_ = KeyRange{std::string(adds.smallest_key()), std::string(adds.largest_key())};
  }
  if (adds.smallest_key() < added_->smallest) {
    added_->smallest = adds.smallest_key();
  }
  if (adds.largest_key() > added_->largest) {
    added_->largest = adds.largest_key();
  }
  return true;
}

bool WritePath::IsIngestingAt(const AddCheck* adds) const {
  return adds != nullptr && ingested_ != nullptr &&
         Overlaps(*ingested_, adds->smallest_key(), adds->largest_key());
}

// Waits for the transactions that hold the request back, and commits it. They may be stalled behind
// it, so it leaves the queue meanwhile, and other writers may take its memory. It then returns to
// its place, and keeps its rank at the gate while it waits. Otherwise new holds and a lack of
// memory could turn it away alternately for ever. That cannot deadlock, because no writer in the
// queue waits for the gate.
Result<void> WritePath::CommitThroughGate(CommitRequest& own, Stall& stall) {
  stall.turn.reset();
  std::string single_key;  // The gate needs only the key, and whether the write can renew it.
  if (own.kind == Kind::kPut || own.kind == Kind::kPutWithExpiry) {
    EncodePut(single_key, own.key, "");
  } else {
    EncodeDelete(single_key, own.key);
  }
  own.result = gate_.Pass(own.operations.empty() ? single_key : own.operations, [&] {
    own.Renew();
    own.bypasses_gate = true;
    Commit(own);
    const Result<void> waited = RetryCommit(own, stall);
    own.bypasses_gate = false;
    return waited ? own.result : waited;
  });
  return own.result;
}

Result<std::unique_ptr<WriteGate::Hold>> WritePath::BeginHold(const Footprint& keys,
                                                              std::chrono::nanoseconds limit) {
  auto hold = std::make_unique<WriteGate::Hold>(gate_, keys, limit);
  FIRN_TRY_ASSIGN(const SequenceNumber last, LastSequence());  // Every later leader sees the hold.
  FIRN_TRY(publisher_.Await(last.value));
  return hold;
}

// The steps of every write. After an error none of the requests has had any effect.
Result<void> WritePath::CommitRecord(Requests requests) {
  FIRN_TRY_ASSIGN(const bool has_room, MakeRoom(requests));
  if (!has_room) [[unlikely]] {
    for (CommitRequest* request : requests) {
      request->must_retry = true;
    }
    return {};
  }
  if (requests.front()->user_bytes() >= kChargedBytesMin) [[unlikely]] {
    FIRN_TRY(TakeDiskSpace(*requests.front()));
  }
  insertion_points_.clear();
  for (const CommitRequest* request : requests) {  // Overlaps cache misses with the log write.
    insertion_points_.push_back(request->operations.empty() ? active_->Expect(request->key)
                                                            : InsertionPoint{});
  }
  EngineObserver* const observer = setup_.environment.observer.get();
  if (log_ != nullptr || observer != nullptr) {
    EncodeRecord(requests);
  }
  FIRN_TRY(AppendToLog(requests.front()->requires_log_sync ||
                       hides_writes_.load(std::memory_order_relaxed)));
  if (requests.back() == last_of_round_ && requests.front()->requires_log_sync &&
      log_->end_position() - log_->synced_position() >= kOverlappedBytesMin) [[unlikely]] {
    log_->WillSync();
  }
  const ReplicaWrite* const replica = requests.front()->replica;
  const SequenceNumber first{replica != nullptr ? replica->first_sequence.value
                                                : last_sequence_ + 1};
  for (std::size_t i = 0; i < requests.size(); ++i) {
    Insert(*requests[i], insertion_points_[i]);
  }
  if (observer != nullptr) [[unlikely]] {
    observer->OnCommit({.first = first,
                        .last = {last_sequence_},
                        .parts = append_parts_,
                        .applied_index = applied_.index,
                        .applied_state = applied_.state,
                        .stamp = replica != nullptr ? replica->stamp : std::nullopt});
  }
  Publish(requests);
  uses_.memory.NoteActive(*active_);
  setup_.housekeeping->Wake();
  if (UserBytes() - charged_user_bytes_ >= kChargeIntervalBytes) [[unlikely]] {
    ChargeWrites();
  }
  return {};
}

// Switches a full memtable even if that spends the budget, so that its flush can begin while
// writers stall. Returns false if these requests must wait too.
Result<bool> WritePath::MakeRoom(Requests requests) {
  const std::size_t bytes = requests.size() == 1 ? MemtableBytesOf(*requests.front()) : 0;
  const bool is_full = WouldOverflow(bytes) || uses_.memory.IsFull(*active_);
  if (!is_full && !lacks_memory_.load(std::memory_order_relaxed)) [[likely]] {
    return true;
  }
  if (is_full && FreeMemtables() > 0) {
    // A large write may displace a memtable that is too empty to show what a full one holds.
    if (last_memtable_user_bytes_ == 0 || uses_.memory.IsFull(*active_) ||
        2 * active_->memory_bytes() >= uses_.memory.MemtableLimit()) {
      last_memtable_user_bytes_ = UserBytes() - user_bytes_at_switch_;
    }
    FIRN_TRY(SwitchMemtable());
  }
  const std::size_t free_memtables = FreeMemtables();
  lacks_memory_.store(free_memtables == 0, std::memory_order_relaxed);
  if (free_memtables > 1) {
    return true;
  }
  if (free_memtables == 1) {
    uses_.controller.NoteLastMemtable(last_memtable_user_bytes_);
  } else if (!std::ranges::all_of(requests, &CommitRequest::may_wait)) {
    return true;
  } else if (const std::size_t room = RoomBytes(); bytes < room) {
    uses_.controller.NoteRoomLeft(
        static_cast<double>(room) / static_cast<double>(uses_.memory.MemtableLimit()),
        last_memtable_user_bytes_);
  } else {
    return false;
  }
  if (tree_.view().Get()->frozen_newest_first.empty()) {  // No flush is left to end the pacing.
    uses_.controller.EndFlushLimit();
  }
  return true;
}

void WritePath::Publish(Requests requests) {
  if (requests.front()->requires_log_sync) {
    publisher_.PublishWhenSynced(last_sequence_, log_->end_position());
  } else if (publisher_.Publish(last_sequence_)) [[likely]] {
    return;
  }
  for (CommitRequest* request : requests) {
    request->visible_sequence = last_sequence_;
  }
}

void WritePath::EncodeRecord(Requests requests) {
  append_parts_.clear();
  // Sized beforehand: the parts point into it.
  append_heads_.resize(requests.size() * kOperationHeadBytesMax);
  char* head = append_heads_.data();
  for (const CommitRequest* request : requests) {
    if (!request->operations.empty()) {
      append_parts_.push_back(request->operations);
      continue;
    }
    char* const start = head;
    head = StoreOperationHead(
        start, {.kind = request->kind, .key = request->key, .value = request->value});
    append_parts_.emplace_back(start, static_cast<std::size_t>(head - start));
    append_parts_.push_back(request->key);
    append_parts_.push_back(request->value);
  }
}

Result<void> WritePath::AppendToLog(bool awaits_sync) {
  if (log_ == nullptr) {
    return {};
  }
  const SequenceNumber first{last_sequence_ + 1};
  Result<void> appended = log_->Append(first, append_parts_, awaits_sync);
  if (!appended && FreeSpaceFor(appended.error())) [[unlikely]] {
    appended = log_->Append(first, append_parts_, awaits_sync);
  }
  if (!appended) {
    StopUnlessFull(appended.error());
    return appended;
  }
  // Sequentially consistent: either a sync that begins now sees the record, or Wake asks for
  // another.
  appended_.fetch_add(1);
  sync_alarm_.Wake();
  return {};
}

// `expected` is the insertion hint for a single operation. Batches ignore it.
void WritePath::Insert(const CommitRequest& request, const InsertionPoint& expected) {
  if (request.applied_index) {
    applied_.index = std::max(applied_.index, *request.applied_index);
  }
  if (request.replica != nullptr) {
    FIRN_CHECK(request.replica->first_sequence.value > last_sequence_,
               request.replica->first_sequence, last_sequence_);
    last_sequence_ = request.replica->first_sequence.value - 1;
    applied_.state = request.replica->state;
  }
  AddSingleWriter(uses_.counters.writes, 1);
  AddSingleWriter(uses_.counters.user_bytes, request.user_bytes());
  const SequenceNumber first{last_sequence_ + 1};
  if (request.operations.empty()) {
    active_->Insert({.key = request.key,
                     .sequence = SequenceNumber{++last_sequence_},
                     .kind = request.kind,
                     .value = request.value},
                    expected);
    if (setup_.options.change_retention().count() > 0) [[unlikely]] {
      std::string operation;
      request.kind == Kind::kDelete ? EncodeDelete(operation, request.key)
                                    : EncodePut(operation, request.key, request.value);
      RecordChange(first, operation);
    }
    return;
  }
  InsertionQueue insertions(*active_);
  const Result<void> decoded =
      VisitOperations(request.operations, [&](const BatchOperation& operation) -> Result<void> {
        const SequenceNumber sequence{++last_sequence_};
        if (request.adds == nullptr || !IsAdd(operation) ||
            !request.adds->InsertSum(operation.key, sequence, insertions)) {
          InsertOperation(operation, sequence, insertions,
                          {.setup = setup_, .view = &tree_.view()});
        }
        return {};
      });
  insertions.Drain();
  FIRN_CHECK(decoded.has_value());  // Validated before it was queued.
  if (setup_.options.change_retention().count() > 0) [[unlikely]] {
    RecordChange(first, request.operations);
  }
}

void WritePath::RecordChange(SequenceNumber first, std::string_view operations) {
  const UnixTime now = setup_.UnixNow();
  const std::chrono::seconds retention = setup_.options.change_retention();
  InsertChange(*active_, {first, {last_sequence_}, operations}, now, retention);
  WriteWatchers& watchers = uses_.snapshots.watchers();
  if (!watchers.BeginBatch(first.value, last_sequence_)) {
    return;
  }
  VisitOperations(operations, [&watchers](const BatchOperation& operation) {
    operation.kind == Kind::kRangeDelete
        ? watchers.MatchRange(operation.key, operation.Tombstone({}).upper)
        : watchers.MatchKey(operation.key);
    return Result<void>();
  }).value();
  watchers.EndBatch(last_sequence_);
  // The resume point of a quiet stream must stay well within the retention.
  if (std::chrono::abs(now - watchers_reminded_at_) >= UnixTime(retention) / 16) {
    watchers_reminded_at_ = now;
    watchers.RemindAll();
  }
}

bool WritePath::FreeSpaceFor(const Error& error) {
  if (error.code != ErrorCode::kNoSpace || !setup_.environment.holds_reserve) {
    return false;
  }
  log_->ReleaseSpareSegments();  // Also makes the next segment small.
  uses_.reserve.Release();
  uses_.reserve.Update(ContentsOf(*tree_.view().Get()), SpaceReserve::Files::kKeep);
  return true;
}

// kNoSpace leaves the log intact, and a retry may succeed.
void WritePath::StopUnlessFull(const Error& error) {
  if (error.code != ErrorCode::kNoSpace) {
    uses_.background_error.Stop(error);
  }
}

std::size_t WritePath::FreeMemtables() const {
  const std::size_t frozen = tree_.view().Get()->frozen_newest_first.size();
  return std::max(frozen, uses_.memory.MemtablesMax()) - frozen;
}

std::size_t WritePath::RoomBytes() const {
  const std::shared_ptr<const View> view = tree_.view().Get();
  const std::size_t frozen_max = uses_.memory.MemtablesMax();
  std::size_t limit = 0;
  if (view->frozen_newest_first.size() < frozen_max) {
    limit = uses_.memory.MemtableLimit();
  } else if (view->frozen_newest_first.size() == frozen_max && !uses_.background_error.no_space()) {
    std::size_t frozen_bytes = 0;
    for (const FrozenMemtable& frozen : view->frozen_newest_first) {
      frozen_bytes += frozen.memtable->memory_bytes();
    }
    limit = uses_.memory.PartialMemtableBytes(frozen_bytes);
  }
  return limit - std::min(limit, uses_.memory.active_bytes());
}

// Whether a large write would take the memtable far beyond its limit.
bool WritePath::WouldOverflow(std::size_t bytes) const {
  return bytes > kRecordBytesSoft && !active_->empty() &&
         active_->memory_bytes() + bytes > uses_.memory.MemtableLimit();
}

Result<void> WritePath::SwitchMemtable() {
  FrozenMemtable frozen{.memtable = active_,
                        .ticket = active_ticket_,
                        .next_wal = {},
                        .last_sequence = {last_sequence_},
                        .applied = applied_};
  if (log_ != nullptr) {
    if (uses_.reserve.is_nearly_full() || !HasRoomForNextSegment(0)) {
      log_->ReleaseSpareSegments();  // Small memtables switch sooner than CheckReserve does this.
    }
    Result<WalNumber> segment = log_->StartSegment();
    if (!segment && FreeSpaceFor(segment.error())) {
      segment = log_->StartSegment();
    }
    if (!segment) {
      StopUnlessFull(segment.error());
      return std::move(segment).error();
    }
    ChargeNewSegment();
    frozen.next_wal = *segment;
  }
  uses_.memory.NoteFrozen(active_);
  active_ = uses_.memory.NewMemtable();
  tree_.Freeze(std::move(frozen), active_);
  uses_.flusher.Schedule();
  ++active_ticket_;
  user_bytes_at_switch_ = UserBytes();
  return {};
}

// A small write overtakes the queue. If it has waited for a flush in vain, it takes a turn too.
Result<void> WritePath::AwaitMemory(std::size_t bytes, Stall& stall) {
  constexpr std::size_t kAllowancesPerMemtable = 64;
  constexpr std::size_t kEntryOverheadBytes = 32;
  const auto start = setup_.Now();
  if (!stall.arrival) {
    stall.arrival = stalled_.NextArrival();
  }
  if (!stall.turn) {
    const std::size_t allowance = uses_.memory.MemtableLimit() / kAllowancesPerMemtable;
    if (stall.flush_waits > 0 || !stalled_.TryOvertake(bytes + kEntryOverheadBytes, allowance)) {
      stall.turn.emplace(stalled_, bytes, *stall.arrival);
    } else if (!NeedsFlush(bytes)) {
      return {};
    }
  }
  Result<void> room;
  if (NeedsFlush(bytes)) {
    if (++stall.flush_waits > 1) {
      stalled_.StopOvertaking();  // One byte can take the empty memtable that a large write needs.
    }
    uses_.flusher.Schedule();
    room = uses_.flusher.AwaitFewerThan(uses_.memory.MemtablesMax());
    uses_.controller.NoteStall();
  }
  CountDelay({.duration = setup_.Now() - start, .cause = DelayCause::kMemtables});
  return room;
}

void WritePath::ThrottleWriter(std::uint64_t bytes) {
  if (const auto delay = uses_.controller.Charge(bytes)) {
    setup_.scheduler().Pause(delay->duration);
    CountDelay(*delay);
  }
}

// Slows the writer but never stops it, because a snapshot may keep every tombstone alive.
void WritePath::ThrottleRangeDeletes(std::string_view operations) {
  constexpr std::chrono::milliseconds kPause{1};
  constexpr std::size_t kKeyBytesPerPause = 128;
  if (!has_range_debt_.load(std::memory_order_relaxed)) {
    return;
  }
  std::size_t pauses = 0;
  static_cast<void>(VisitOperations(operations, [&pauses](const BatchOperation& operation) {
    if (operation.kind == Kind::kRangeDelete) {
      pauses += 1 + (operation.key.size() + operation.value.size()) / kKeyBytesPerPause;
    }
    return Result<void>();
  }));
  std::chrono::nanoseconds paused{0};
  for (; pauses > 0 && has_range_debt_.load(std::memory_order_relaxed); --pauses) {
    if (uses_.is_compacting() && !uses_.background_error.stopped()) {
      setup_.scheduler().Pause(kPause);
      paused += kPause;
    } else {
      has_range_debt_.store(false, std::memory_order_relaxed);  // Until the next version.
    }
  }
  if (paused.count() > 0) {
    CountDelay({.duration = paused, .cause = DelayCause::kDebt});
  }
}

std::optional<std::chrono::nanoseconds> WritePath::ChargeNonBlockingWrite(std::uint64_t bytes) {
  const auto delay =
      uses_.controller.under_pressure() ? uses_.controller.ChargeInBursts(bytes) : std::nullopt;
  if (!delay) {
    return std::nullopt;
  }
  CountDelay(*delay);
  return delay->duration;
}

void WritePath::CountDelay(const WriteController::Delay& delay) {
  Add(uses_.counters.delays, 1);
  Add(delay.cause == DelayCause::kMemtables ? uses_.counters.delay_memtables_ns
      : delay.cause == DelayCause::kLevel0  ? uses_.counters.delay_level0_ns
                                            : uses_.counters.delay_debt_ns,
      static_cast<std::uint64_t>(delay.duration.count()));
  setup_.housekeeping->Wake();
}

Result<void> WritePath::SyncLog() {
  const std::uint64_t appended = appended_.load(std::memory_order_acquire);
  Result<void> synced = log_->Sync();
  if (!synced) {
    uses_.background_error.Stop(synced.error());
    publisher_.NoteFailure(synced.error());
    return synced;
  }
  publisher_.NoteSynced(log_->synced_position());
  std::uint64_t before = synced_.load(std::memory_order_relaxed);
  while (before < appended &&
         !synced_.compare_exchange_weak(before, appended, std::memory_order_relaxed)) {
  }
  if (before < appended) {
    setup_.housekeeping->Wake();  // It calls MarkIdleLog.
  }
  return {};
}

Result<void> WritePath::Sync() {
  if (setup_.options.wal) {
    FIRN_TRY(uses_.background_error.CheckWritable());
    return SyncLog();
  }
  if (!setup_.options.in_memory) {
    FIRN_TRY(FlushActive());
  }
  return {};
}

Result<void> WritePath::RunExclusively(const std::function<Result<void>()>& action) {
  CommitRequest request;
  request.exclusive = &action;
  Commit(request);
  return std::move(request.result);
}

Result<std::uint64_t> WritePath::BeginFlush() {
  FIRN_TRY(uses_.background_error.CheckWritable());
  const std::uint64_t ticket = active_ticket_;
  uses_.flusher.Expect(ticket);
  if (Result<void> switched = SwitchMemtable(); !switched) {
    uses_.flusher.Forget(ticket);
    return std::move(switched).error();
  }
  return ticket;
}

// A flush during a pause could take the manifest's last sequence back (I-V5).
Result<FlushResult> WritePath::FlushActive() {
  std::optional<std::uint64_t> ticket;
  while (!ticket) {
    FIRN_TRY(AwaitResume());
    FIRN_TRY(RunExclusively([this, &ticket]() -> Result<void> {
      if (!is_paused_) {
        FIRN_TRY_ASSIGN(ticket, BeginFlush());
      }
      return {};
    }));
  }
  uses_.memory.SizeCache();
  return uses_.flusher.Await(*ticket);
}

Result<void> WritePath::FlushSoon() {
  return RunExclusively([this]() -> Result<void> {
    FIRN_TRY(uses_.background_error.CheckWritable());
    if (!is_paused_ && tree_.view().Get()->frozen_newest_first.empty()) {
      FIRN_TRY(SwitchMemtable());
    }
    return {};
  });
}

// Switches memtables, so that no level-0 table has entries both older and newer than the load.
Result<SequenceNumber> WritePath::ReserveSequence() {
  SequenceNumber reserved;
  const std::function<Result<void>()> note = [&]() -> Result<void> {
    HasOpenBulkLoad();  // Forgets the adds during loads that have ended.
    last_bulk_load_ = reserved = {last_sequence_ + 1};
    return active_->empty() ? Result<void>() : SwitchMemtable();
  };
  const std::string nothing = NoOperation();
  CommitRequest request;
  request.operations = nothing;
  request.precondition = &note;
  FIRN_TRY(Write(request, {}));
  return reserved;
}

Result<void> WritePath::IngestUnlessAddedTo(const KeyRange& range,
                                            const std::function<Result<void>()>& ingest) {
  {
    MutexLock lock(pause_mutex_);
    if (added_ && Overlaps(range, added_->smallest, added_->largest)) {
      return {};
    }
    ingested_ = &range;
  }
  Result<void> result = ingest();
  MutexLock lock(pause_mutex_);
  ingested_ = nullptr;
  resumed_.NotifyAll();
  return result;
}

Result<void> WritePath::RunPaused(const std::function<Result<void>(SequenceNumber& last)>& action) {
  std::uint64_t ticket = 0;
  SequenceNumber last;
  FIRN_TRY(RunExclusively([&]() -> Result<void> {
    FIRN_CHECK(!is_paused_);
    FIRN_TRY_ASSIGN(ticket, BeginFlush());
    last = {last_sequence_};
    is_paused_ = true;
    return {};
  }));
  const auto run = [&]() -> Result<void> {
    FIRN_TRY(uses_.flusher.Await(ticket));
    FIRN_TRY(publisher_.Await(last.value));
    return action(last);
  };
  Result<void> result = run();
  Resume(last);
  return result;
}

void WritePath::Resume(SequenceNumber last) {
  static_cast<void>(RunExclusively([this, last] {  // Fails only if no write can follow.
    SkipTo(last);
    return Result<void>();
  }));
  MutexLock lock(pause_mutex_);
  is_paused_ = false;
  resumed_.NotifyAll();
}

// The log needs no record, because the manifest has the sequence. The observer gets an empty one.
void WritePath::SkipTo(SequenceNumber last) {
  if (std::exchange(last_sequence_, last.value) == last.value || uses_.background_error.stopped()) {
    return;
  }
  if (EngineObserver* const observer = setup_.environment.observer.get()) {
    const std::string nothing = NoOperation();
    const std::string_view part = nothing;
    observer->OnCommit({.first = last,
                        .last = last,
                        .parts = {&part, 1},
                        .applied_index = applied_.index,
                        .applied_state = applied_.state});
  }
  publisher_.Publish(last_sequence_);
}

Result<void> WritePath::AwaitResume(const AddCheck* adds) {
  const auto may_write = [this, adds]() FIRN_REQUIRES(pause_mutex_) {
    return !is_paused_ && !IsIngestingAt(adds);
  };
  MutexLock lock(pause_mutex_);
  if (may_write()) {
    return {};
  }
  setup_.scheduler().Wait(pause_mutex_, resumed_, may_write);
  return uses_.background_error.CheckWritable();
}

Result<SequenceNumber> WritePath::LastSequence() {
  SequenceNumber last;
  FIRN_TRY(RunExclusively([&]() -> Result<void> {
    last = {last_sequence_};
    return {};
  }));
  return last;
}

Result<std::uint64_t> WritePath::LastAppliedIndex() {
  std::uint64_t index = 0;
  FIRN_TRY(RunExclusively([&]() -> Result<void> {
    index = applied_.index;
    return {};
  }));
  return index;
}

Result<void> WritePath::NoteApplied(AppliedPoint applied) {
  FIRN_CHECK(!setup_.options.wal);
  return RunExclusively([&]() -> Result<void> {
    applied_ = std::move(applied);
    return {};
  });
}

bool WritePath::HasUnsyncedWrites() const {
  return appended_.load() != synced_.load(std::memory_order_relaxed);
}

void WritePath::SyncInBackground() {
  if (!uses_.background_error.stopped() && HasUnsyncedWrites()) {
    static_cast<void>(SyncLog());  // A failure stops writes and is reported to the next writer.
  }
}

void WritePath::MarkIdleLog() {
  if (log_ != nullptr && !uses_.background_error.stopped() && !HasUnsyncedWrites()) {
    static_cast<void>(RunExclusively([this] { return log_->MarkSynced(); }));
  }
}

void WritePath::RefuseWrites() {
  static_cast<void>(RunExclusively([this] {  // Fails only after Close.
    is_closing_ = true;
    return Result<void>();
  }));
}

Result<void> WritePath::Close() {
  syncer_.Stop();
  return RunExclusively([this]() -> Result<void> {
    closed_ = true;
    gate_.ForceOpen();
    if (setup_.options.read_only) {
      return {};
    }
    // If writes have stopped, the last acknowledged ones may not be durable, so report the error.
    FIRN_TRY(uses_.background_error.CheckWritable());
    if (log_ == nullptr) {
      return {};
    }
    FIRN_TRY(SyncLog());
    FIRN_TRY(log_->MarkSynced());
    FIRN_TRY(log_->Sync());
    return tree_.NoteCleanEnd(
        {.segment = log_->current_segment(), .last_sequence = SequenceNumber{last_sequence_}});
  });
}

}  // namespace firn
