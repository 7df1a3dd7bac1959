// SPDX-License-Identifier: Apache-2.0
#include "archive/log_backlog.h"

#include <algorithm>
#include <utility>

#include "archive/frames.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::size_t kBacklogBlockBytes = std::size_t{256} << 10;
constexpr std::size_t kEndedBlocksMax = 32;
// A piece is uploaded early at a quarter of the memory for the backlog, and is at most this large.
constexpr std::uint64_t kPieceBytesMax = std::uint64_t{16} << 20;

}  // namespace

void LogBacklog::Start(StatePoint state) {
  MutexLock lock(mutex_);
  run_.start = state.sequence;
  last_ = std::move(state);
  broken_at_ = clock_.Now();
}

bool LogBacklog::Append(const CommittedRecord& record) {
  const UnixTime now = clock_.UnixNow();
  {
    MutexLock lock(mutex_);
    last_.time = now;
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
    open_.Add(record, now);
    if (open_.bytes().size() < kBacklogBlockBytes) {
      return false;
    }
    const bool is_large = open_.bytes().size() > kEndedBlocksMax * kBacklogBlockBytes / 4;
    EndBlock();
    open_.Reserve(kBacklogBlockBytes + kBacklogBlockBytes / 8);
    if (ended_.size() <= (is_large ? 2 : kEndedBlocksMax)) {
      return true;
    }
  }
  Pack();
  return true;
}

void LogBacklog::EndBlock() {
  if (open_.bytes().empty()) {
    return;
  }
  committed_bytes_ += open_.bytes().size();
  ended_.push_back({.mark = {run_, ++last_ticket_},
                    .last = last_,
                    .since = open_since_,
                    .records = std::exchange(open_, {})});
}

void LogBacklog::StartRun(RunCause cause) {
  run_ = {.number = run_.number + 1, .cause = cause, .start = last_.sequence};
  last_.time = clock_.UnixNow();
  ended_.push_back({.mark = {run_, ++last_ticket_}, .last = last_, .since = clock_.Now()});
}

void LogBacklog::Break(RunCause cause) {
  MutexLock lock(mutex_);
  if (!is_dropping_) {
    EndBlock();
    StartRun(cause);
    broken_at_ = clock_.Now();
  }
}

BacklogMark LogBacklog::Cut() {
  MutexLock lock(mutex_);
  if (is_dropping_ && !is_discarded_ && packed_.empty()) {
    is_dropping_ = false;
    StartRun(RunCause::kBacklog);
  }
  EndBlock();
  return {run_, is_dropping_ ? BacklogMark::kDropped : last_ticket_};
}

void LogBacklog::StartDropping() {
  if (!std::exchange(is_dropping_, true)) {
    broken_at_ = !ended_.empty() ? ended_.front().since : clock_.Now();
  }
  ended_.clear();
  open_ = {};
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
    if (!block->records.bytes().empty()) {
      PutFrame(block->frame, std::exchange(block->records, {}).bytes());
      block->frame_bytes = block->frame.size();
    }
    const bool is_stored = Store(*block);
    MutexLock lock(mutex_);
    if (!is_stored) {
      ++overflows_;
      StartDropping();
      return;
    }
    packed_bytes_ += block->frame_bytes;
    file_bytes_ += block->is_in_file ? block->frame_bytes : 0;
    packed_.push_back(std::move(*block));
    ended_.pop_front();
  }
}

// The files are not synced, because a restart begins a new run.
bool LogBacklog::Store(Block& block) {
  {
    MutexLock lock(mutex_);
    if (packed_bytes_ - file_bytes_ < setup_.pace.backlog_memory_bytes || block.frame.empty()) {
      return true;
    }
    if (file_bytes_ + block.frame_bytes > setup_.options.backlog_bytes_max) {
      return false;
    }
  }
  const auto file = files_.CreateAppendable(PathOf(block));
  if (!file || !(*file)->Append(block.frame) || !(*file)->Close()) {
    static_cast<void>(files_.Delete(PathOf(block)));
    return false;
  }
  std::string().swap(block.frame);
  block.is_in_file = true;
  return true;
}

std::string LogBacklog::PathOf(const Block& block) const {
  return JoinPath(directory_, std::string(kBacklogFilePrefix) + SortableNumber(block.mark.ticket));
}

Result<void> LogBacklog::MoveFrame(Block& block, std::string& out) {
  if (block.is_in_file) {
    Result<std::string> frame = ReadWholeFile(files_, PathOf(block));
    static_cast<void>(files_.Delete(PathOf(block)));
    FIRN_TRY_ASSIGN(block.frame, std::move(frame));
    Decoder in(block.frame);
    FIRN_TRY(TakeFrame(in));  // A bad local disk must cause a gap, not a damaged piece.
  }
  out += block.frame;
  return {};
}

std::optional<BacklogBatch> LogBacklog::Take(std::uint64_t ticket) {
  MutexLock packing(packing_);
  std::optional<BacklogBatch> batch;
  while (true) {
    std::optional<Block> block;
    {
      MutexLock lock(mutex_);
      if (packed_.empty() || (batch ? batch->end.run.number != packed_.front().mark.run.number ||
                                          batch->frames.size() >= kPieceBytesMax
                                    : packed_.front().mark.ticket > ticket &&
                                          packed_bytes_ < setup_.pace.backlog_memory_bytes / 4)) {
        return batch;
      }
      if (!batch) {
        batch.emplace().since = packed_.front().since;
        batch->frames.reserve(std::min(packed_bytes_, kPieceBytesMax + kBacklogBlockBytes));
      }
      block = std::move(packed_.front());
      packed_.pop_front();
      packed_bytes_ -= block->frame_bytes;
      file_bytes_ -= block->is_in_file ? block->frame_bytes : 0;
    }
    if (!MoveFrame(*block, batch->frames)) {
      DropPacked();
      MutexLock lock(mutex_);
      ++overflows_;
      broken_at_ = batch->since;
      return std::nullopt;
    }
    batch->end = block->mark;
    ++batch->blocks;
    batch->last = std::move(block->last);
  }
}

void LogBacklog::DropPacked() {
  std::deque<Block> dropped;
  {
    MutexLock lock(mutex_);
    StartDropping();
    broken_at_ = packed_.empty() ? broken_at_ : packed_.front().since;
    dropped.swap(packed_);
    packed_bytes_ = file_bytes_ = 0;
  }
  for (const Block& block : dropped) {
    if (block.is_in_file) {
      static_cast<void>(files_.Delete(PathOf(block)));
    }
  }
}

void LogBacklog::Discard() {
  MutexLock packing(packing_);
  {
    MutexLock lock(mutex_);
    is_discarded_ = true;
  }
  DropPacked();
}

LogBacklog::Summary LogBacklog::summary() const {
  MutexLock lock(mutex_);
  return {.run = run_,
          .is_dropping = is_dropping_,
          .overflows = overflows_,
          .committed_bytes = committed_bytes_,
          .packed_bytes = packed_bytes_,
          .since = !packed_.empty()         ? std::optional(packed_.front().since)
                   : !ended_.empty()        ? std::optional(ended_.front().since)
                   : !open_.bytes().empty() ? std::optional(open_since_)
                                            : std::nullopt,
          .broken_at = broken_at_};
}

}  // namespace firn
