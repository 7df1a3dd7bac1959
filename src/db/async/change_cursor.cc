// SPDX-License-Identifier: Apache-2.0
#include "db/async/change_cursor.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "base/clock.h"
#include "db/async/job_age.h"
#include "db/read/change_reader.h"

namespace firn::async {

using internal::ChangeReader;

class ChangeCursor::Wait final : public TaskRunner::Wait {
 public:
  explicit Wait(ChangeSignal& signal) : signal_(signal) {}
  // The thread that has woken the task may still be using the loop.
  ~Wait() override { signal_.StopListening(); }
  Wait(const Wait&) = delete;
  Wait& operator=(const Wait&) = delete;

  void Cancel() override { signal_.Raise(); }

 private:
  ChangeSignal& signal_;
};

ChangeCursor::ChangeCursor(Handle database, std::uint64_t sequence,
                           std::optional<ChangeOptions> options)
    : database_(std::move(database)),
      is_remote_(database_->is_remote()),
      sequence_(sequence),
      options_(std::move(options)) {}

Task<ChangeBatch> ChangeCursor::Read(const std::shared_ptr<ChangeCursor>& self) {
  return ReadInTurn(self, ++self->reads_);
}

void ChangeCursor::EndWait() {
  expired_reads_ = reads_;
  if (stream_) {
    ChangeReader::Of(*stream_).signal().Raise();
  }
}

void ChangeCursor::Close() {
  is_closed_ = true;
  if (stream_) {
    stream_->Close();
  }
}

JobKind ChangeCursor::threads() const {
  if (is_remote_) {
    return JobKind::kOther;
  }
  return waits() ? JobKind::kWatch : JobKind::kRead;
}

Task<void> ChangeCursor::Open() {
  const auto open = [this] {
    return options_ ? database_->ChangesSince(sequence_, *options_)
                    : database_->ChangesSince(sequence_);
  };
  Task<ChangeStream> opening = is_remote_ ? ReadyTask(open()) : Offload(threads(), open);
  FIRN_CO_TRY_ASSIGN(stream_, co_await opening);
  database_ = nullptr;
  if (is_closed_) {
    stream_->Close();
  }
  co_return {};
}

Task<ChangeBatch> ChangeCursor::ReadInTurn(std::shared_ptr<ChangeCursor> self,
                                           std::uint64_t number) {
  const std::chrono::nanoseconds called_at = MonotonicClock().Now();
  TaskRunner* const runner = co_await CurrentRunner();
  FIRN_CO_TRY_ASSIGN(const Turns::Turn turn, co_await self->turns_->Take());
  if (!self->stream_) {
    FIRN_CO_TRY(co_await self->Open());
  }
  const ChangeReader& reader = ChangeReader::Of(*self->stream_);
  const auto take = [&self, called_at] {
    const JobAge age(called_at);
    return self->TakeChanges();
  };
  while (!runner->is_cancelled()) {
    const bool has_expired = number <= self->expired_reads_;
    Task<ChangeBatch> taking = self->is_remote_ && self->waits() ? ReadyTask(self->TakeChanges())
                                                                 : Offload(self->threads(), take);
    FIRN_CO_TRY_ASSIGN(ChangeBatch batch, co_await taking);
    const bool has_advanced = batch.sequence != self->sequence_ && !self->must_wait_;
    const bool has_changes = !batch.changes.empty();
    if (has_changes || !self->waits() || ((has_expired || has_advanced) && reader.is_current())) {
      self->must_wait_ = !has_changes;
      self->sequence_ = batch.sequence;
      batch.is_last = has_changes || !self->waits() ? batch.is_last : has_expired;
      co_return batch;
    }
    self->must_wait_ = false;
    Wait wait(reader.signal());
    if (reader.signal().Listen([runner] { runner->Wake(); })) {
      co_await runner->Sleep(wait);
    }
  }
  co_return CancelledCall();
}

Result<ChangeBatch> ChangeCursor::TakeChanges() {
  constexpr std::size_t kChangesMax = 1'024;
  constexpr std::size_t kBytesMax = std::size_t{1} << 20;
  ChangeReader& reader = ChangeReader::Of(*stream_);
  ChangeBatch batch;
  for (std::size_t bytes = 0;
       !batch.is_last && batch.changes.size() < kChangesMax && bytes < kBytesMax;) {
    const Result<std::optional<Change>> next = reader.Poll();
    if (!next && batch.changes.empty()) {
      return next.error();
    }
    if (!next) {
      break;  // The error may be this read's own cancellation, which must not fail the next one.
    }
    if (const std::optional<Change>& change = *next) {
      batch.changes.emplace_back(*change, *stream_);
      bytes += change->entry.key.size() + change->entry.value.size();
    } else {
      batch.is_last = true;
    }
  }
  batch.sequence = reader.sequence();
  return batch;
}

}  // namespace firn::async
