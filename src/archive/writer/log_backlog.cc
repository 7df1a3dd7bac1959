// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/log_backlog.h"

#include <algorithm>
#include <utility>

#include "archive/format/frames.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::uint64_t kBacklogBlockBytesMin = std::uint64_t{64} << 10;
constexpr std::uint64_t kBacklogBlockBytesMax = std::uint64_t{256} << 10;
constexpr std::uint64_t kSharesPerBudget = 16;
constexpr std::uint64_t kEarlyPieceBytesMin = std::uint64_t{1} << 20;
constexpr std::uint64_t kLogPieceBytesMax = std::uint64_t{16} << 20;

}  // namespace

StatePoint LogBacklog::Start(StatePoint state, const std::optional<CommonState>& common,
                             std::shared_ptr<ObserverMemory> memory) {
  MutexLock lock(mutex_);
  memory_ = std::move(memory);
  ChargeMemory();
  if (setup_.stamp_of_state) {
    const Stamp left = common && common->sequence == state.sequence ? common->stamp : Stamp{};
    const Stamp known = std::max(left, setup_.stamp_of_state(state.applied).value_or(Stamp{}));
    state.set_stamp(known != Stamp{} ? known : Stamp{.time = clock_.ExactUnixNow()});
  } else if (common) {
    stamper_.Follow(common->stamp);
  }
  run_.start = state.sequence;
  last_ = std::move(state);
  Restamp();
  logged_stamp_ = last_.stamp();
  logged_at_ = broken_at_ = clock_.Now();
  return last_;
}

std::uint64_t LogBacklog::MemoryShare() const {
  return std::clamp<std::uint64_t>(memory_->budget_bytes / kSharesPerBudget,
                                   2 * kBacklogBlockBytesMin, kLogPieceBytesMax);
}

std::uint64_t LogBacklog::BlockBytes() const {
  return std::clamp(MemoryShare() / 8, kBacklogBlockBytesMin, kBacklogBlockBytesMax);
}

// Compression needs a second copy.
void LogBacklog::ChargeMemory() {
  memory_->used_bytes =
      BlockCapacity() + 2 * ended_bytes_ + packed_bytes_ - file_bytes_ + taken_.memory_bytes;
}

void LogBacklog::Restamp() {
  if (!setup_.stamp_of_state) {
    last_.set_stamp(stamper_.Next());
  }
}

bool LogBacklog::Append(const CommittedRecord& record) {
  if (ended_bytes_ >= std::max(MemoryShare() / 2, 2 * kBacklogBlockBytesMin)) [[unlikely]] {
    Pack();
  }
  MutexLock lock(mutex_);
  const std::optional<Stamp> stamp = setup_.stamp_of_state ? record.stamp : stamper_.Next();
  last_.set_stamp(std::max(last_.stamp(), stamp ? *stamp : Stamp{.time = clock_.ExactUnixNow()}));
  last_.sequence = record.last;
  last_.applied.index = record.applied_index;
  if (!record.applied_state.empty()) {
    last_.applied.state = record.applied_state;
  }
  if (is_dropping_) {
    return false;
  }
  if (open_.bytes().empty()) {
    open_since_ = clock_.Now();
  }
  open_.Add(record, stamp.value_or(Stamp{}));
  if (open_.bytes().size() < BlockBytes()) {
    return false;
  }
  EndBlock();
  open_.Reserve(BlockCapacity());
  return true;
}

LogBacklog::Block& LogBacklog::AddBlock(std::optional<std::chrono::nanoseconds> since) {
  ++last_ticket_;
  change_ticket_ = since ? last_ticket_ : change_ticket_;
  logged_stamp_ = last_.stamp();
  logged_at_ = clock_.Now();
  ended_.push_back({.mark = {run_, last_ticket_}, .last = last_, .since = since});
  return ended_.back();
}

void LogBacklog::EndBlock() {
  if (!open_.bytes().empty()) {
    committed_bytes_ += open_.bytes().size();
    ended_bytes_ += open_.bytes().size();
    ChargeMemory();
    AddBlock(open_since_).records = std::exchange(open_, {});
  }
}

void LogBacklog::StartRun(RunCause cause) {
  run_ = {.number = run_.number + 1, .cause = cause, .start = last_.sequence};
  AddBlock(clock_.Now());
}

void LogBacklog::Break(RunCause cause) {
  MutexLock lock(mutex_);
  if (!is_dropping_) {
    Restamp();
    EndBlock();
    StartRun(cause);
    broken_at_ = clock_.Now();
    // The next base has a bulk load, and the lag grows until then.
    if (cause != RunCause::kBulkLoad) {
      ++gaps_;
      gap_cause_ = cause;
    }
  }
}

BacklogMark LogBacklog::Cut() {
  MutexLock lock(mutex_);
  Restamp();
  if (is_dropping_ && !is_discarded_ && packed_.empty()) {
    is_dropping_ = false;
    StartRun(gap_cause_);
  }
  EndBlock();
  return {.run = run_,
          .ticket = is_dropping_ ? BacklogMark::kDropped : last_ticket_,
          .change_ticket = is_dropping_ ? BacklogMark::kDropped : change_ticket_,
          .stamp = last_.stamp()};
}

void LogBacklog::MarkTime(std::chrono::nanoseconds idle_for) {
  constexpr std::size_t kWaitingMarksMax = 1000;
  MutexLock lock(mutex_);
  if (is_closed_ || is_dropping_ || !open_.bytes().empty() ||
      clock_.Now() - logged_at_ < idle_for || ended_.size() + packed_.size() >= kWaitingMarksMax) {
    return;
  }
  Restamp();
  if (last_.stamp() != logged_stamp_) {
    AddBlock(std::nullopt);
  }
}

void LogBacklog::MarkClosed(const AppliedPoint& flushed) {
  MutexLock lock(mutex_);
  const AppliedPoint& newest = flushed.index > last_.applied.index ? flushed : last_.applied;
  if (!is_dropping_ &&
      (setup_.is_sole_writer ? setup_.is_sole_writer(newest) : !setup_.database_id)) {
    Restamp();
    EndBlock();
    AddBlock(std::nullopt).is_closed = is_closed_ = true;
  }
}

std::optional<std::chrono::nanoseconds> LogBacklog::OldestChange() const {
  for (const std::deque<Block>* blocks : {&packed_, &ended_}) {
    for (const Block& block : *blocks) {
      if (block.since) {
        return block.since;
      }
    }
  }
  return open_.bytes().empty() ? std::nullopt : std::optional(open_since_);
}

void LogBacklog::StartDropping(RunCause cause) {
  if (!std::exchange(is_dropping_, true)) {
    broken_at_ = (ended_.empty() ? std::nullopt : ended_.front().since).value_or(clock_.Now());
    if (!is_discarded_) {
      ++gaps_;
      overflows_ += cause == RunCause::kBacklog ? 1 : 0;
      gap_cause_ = cause;
    }
  }
  ended_.clear();
  open_ = {};
  ended_bytes_ = 0;
  ChargeMemory();
}

void LogBacklog::Pack() {
  MutexLock packing(packing_);
  while (true) {
    Block* block = nullptr;
    {
      MutexLock lock(mutex_);
      if (ended_.empty()) {
        return;
      }
      block = &ended_.front();  // Stays valid while others append.
    }
    const std::size_t record_bytes = block->records.bytes().size();
    if (record_bytes > 0) {
      block->frame = std::exchange(block->records, {}).ToFrame();
      block->frame_bytes = block->frame.size();
    }
    const bool is_stored = Store(*block);
    MutexLock lock(mutex_);
    if (!is_stored) {
      StartDropping(RunCause::kBacklog);
      return;
    }
    packed_bytes_ += block->frame_bytes;
    file_bytes_ += block->is_in_file ? block->frame_bytes : 0;
    packed_.push_back(std::move(*block));
    ended_.pop_front();
    ended_bytes_ -= record_bytes;
    ChargeMemory();
  }
}

// If the disk has no room, exceeding the share of a small budget is better than a gap.
bool LogBacklog::Store(Block& block) {
  bool may_stay = false;
  {
    MutexLock lock(mutex_);
    const std::uint64_t in_memory = packed_bytes_ - file_bytes_;
    may_stay = in_memory < setup_.pace.backlog_memory_bytes;
    if (block.frame.empty() || (may_stay && in_memory + block.frame_bytes <= MemoryShare())) {
      return true;
    }
    if (saved_.bytes() + taken_.file_bytes + file_bytes_ + block.frame_bytes >
        setup_.options.backlog_bytes_max) {
      return may_stay;
    }
  }
  return MoveToFile(block) || may_stay;
}

// The files are not synced, because a crash begins a new run.
bool LogBacklog::MoveToFile(Block& block) {
  const auto file = files_.CreateAppendable(PathOf(block));
  if (!file || !(*file)->Append(block.frame) || !(*file)->Close()) {
    static_cast<void>(files_.Delete(PathOf(block)));
    return false;
  }
  MappedString().swap(block.frame);
  block.is_in_file = true;
  return true;
}

std::string LogBacklog::PathOf(const Block& block) const {
  return JoinPath(directory_, std::string(kBacklogFilePrefix) + SortableNumber(block.mark.ticket));
}

void LogBacklog::MoveFrame(Block& block, PieceContent& out) {
  packed_bytes_ -= block.frame_bytes;
  if (block.is_in_file) {
    file_bytes_ -= block.frame_bytes;
    taken_.file_bytes += block.frame_bytes;
    taken_.paths.push_back(PathOf(block));
    out.AppendFrameFile(PathOf(block), block.frame_bytes);
  } else {
    out.AppendFrame(std::move(block.frame));
  }
}

// A piece is uploaded early, before the backlog would move to files. With a tiny budget, files are
// cheaper than that many requests.
bool LogBacklog::IsPieceDue(std::uint64_t ticket) const {
  return packed_.front().mark.ticket <= ticket ||
         packed_bytes_ >= std::min(setup_.pace.backlog_memory_bytes / 4,
                                   std::max(MemoryShare() / 2, kEarlyPieceBytesMin));
}

std::optional<BacklogBatch> LogBacklog::Take(std::uint64_t ticket) {
  MutexLock packing(packing_);
  MutexLock lock(mutex_);
  if (packed_.empty() || !IsPieceDue(ticket)) {
    return std::nullopt;
  }
  BacklogBatch batch{.frames = std::make_unique<PieceContent>(files_)};
  for (; !packed_.empty(); packed_.pop_front()) {
    Block& block = packed_.front();
    if (batch.blocks > 0 && (batch.end.run.number != block.mark.run.number ||
                             batch.frames->bytes() + block.frame_bytes > kLogPieceBytesMax)) {
      break;
    }
    MoveFrame(block, *batch.frames);
    batch.since = batch.since ? batch.since : block.since;
    batch.end = block.mark;
    batch.is_closed = block.is_closed;
    ++batch.blocks;
    batch.last = std::move(block.last);
  }
  taken_.memory_bytes = batch.frames->MemoryBytes();
  ChargeMemory();
  return batch;
}

void LogBacklog::ReleaseTaken() {
  MutexLock packing(packing_);
  Taken taken;
  {
    MutexLock lock(mutex_);
    std::swap(taken, taken_);
    ChargeMemory();
  }
  for (const std::string& path : taken.paths) {
    static_cast<void>(files_.Delete(path));
  }
}

void LogBacklog::NoteTakenLost(std::optional<std::chrono::nanoseconds> since) {
  MutexLock packing(packing_);
  DropPacked(RunCause::kBacklog);
  MutexLock lock(mutex_);
  broken_at_ = since.value_or(broken_at_);
}

void LogBacklog::DropPacked(RunCause cause) {
  std::deque<Block> dropped;
  {
    MutexLock lock(mutex_);
    const std::optional<std::chrono::nanoseconds> oldest = OldestChange();
    StartDropping(cause);
    broken_at_ = oldest.value_or(broken_at_);
    dropped.swap(packed_);
    packed_bytes_ = file_bytes_ = 0;
    ChargeMemory();
  }
  for (const Block& block : dropped) {
    if (block.is_in_file) {
      static_cast<void>(files_.Delete(PathOf(block)));
    }
  }
}

void LogBacklog::Restart() {
  MutexLock packing(packing_);
  DropPacked(RunCause::kRepair);
}

void LogBacklog::Discard() {
  {
    MutexLock lock(mutex_);
    is_discarded_ = true;
  }
  {
    MutexLock packing(packing_);
    DropPacked(RunCause::kOpen);
  }
  ReleaseTaken();
}

LogBacklog::Summary LogBacklog::summary() const {
  MutexLock lock(mutex_);
  return {.run = run_,
          .is_dropping = is_dropping_,
          .last_sequence = last_.sequence,
          .last_stamp = last_.stamp(),
          .gaps = gaps_,
          .gap_cause = gap_cause_,
          .overflows = overflows_,
          .committed_bytes = committed_bytes_,
          .packed_bytes = packed_bytes_,
          .since = OldestChange(),
          .broken_at = broken_at_,
          .logged_at = logged_at_};
}

}  // namespace firn
