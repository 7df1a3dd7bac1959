// SPDX-License-Identifier: Apache-2.0
#include "archive/log_uploader.h"

#include <algorithm>
#include <utility>

#include "archive/claim.h"
#include "base/check.h"

namespace firn {

void LogUploader::Start(const PieceHeader& seal) {
  writer_ = seal.writer;
  MutexLock lock(mutex_);
  uploaded_ = {{.number = seal.number,
                .run = seal.run,
                .local_run = LocalRun{}.number,
                .last_sequence = seal.last.sequence}};
}

void LogUploader::Prepare(BacklogBatch batch) {
  {
    MutexLock lock(mutex_);
    const Uploaded& previous = uploaded_.back();
    FIRN_INVARIANT("I-A2",
                   batch.end.run.number > previous.local_run ||
                       (batch.end.run.number == previous.local_run &&
                        batch.end.ticket == previous.ticket + batch.blocks),
                   batch.end.run.number, previous.local_run, batch.end.ticket, previous.ticket);
    const std::uint64_t number = previous.number + 1;
    in_flight_ = {.number = number,
                  .run = batch.end.run.number == previous.local_run ? previous.run : number,
                  .local_run = batch.end.run.number,
                  .ticket = batch.end.ticket,
                  .last_sequence = batch.last.sequence};
    in_flight_since_ = batch.since;
  }
  const PieceHeader header{.number = in_flight_.number,
                           .writer = writer_,
                           .run = in_flight_.run,
                           .frames_bytes = batch.frames.size(),
                           .last = std::move(batch.last)};
  in_flight_bytes_ = std::move(batch.frames.insert(0, Encode(header)));
}

Result<bool> LogUploader::Upload(std::uint64_t ticket) {
  if (in_flight_bytes_.empty()) {
    std::optional<BacklogBatch> batch = backlog_.Take(ticket);
    if (!batch) {
      return false;
    }
    Prepare(*std::move(batch));
  }
  FIRN_TRY_ASSIGN(const bool is_own,
                  store_.PutOnce(PieceObject(in_flight_.number), in_flight_bytes_));
  if (!is_own) {
    return TakenOver(store_);
  }
  std::string().swap(in_flight_bytes_);
  MutexLock lock(mutex_);
  uploaded_.push_back(in_flight_);
  in_flight_since_.reset();
  return true;
}

std::optional<RunPlace> LogUploader::PlaceOf(const BacklogMark& mark,
                                             SequenceNumber flushed) const {
  MutexLock lock(mutex_);
  const auto pieces =
      std::ranges::equal_range(uploaded_, mark.run.number, {}, &Uploaded::local_run);
  if (pieces.empty() || pieces.back().ticket < mark.ticket) {
    return std::nullopt;
  }
  const Uploaded& last = pieces.back();
  const auto first = std::ranges::upper_bound(pieces, flushed, {}, &Uploaded::last_sequence);
  return RunPlace{.run = last.run,
                  .first_piece = first == pieces.end() ? last.number + 1 : first->number,
                  .pieces_end = last.number + 1,
                  .last_sequence = last.last_sequence};
}

bool LogUploader::HasLeft(const LocalRun& run) const {
  MutexLock lock(mutex_);
  return !uploaded_.empty() && uploaded_.back().local_run > run.number;
}

// Keeps the piece before it, which may be the last of its run.
void LogUploader::Forget(std::uint64_t piece) {
  MutexLock lock(mutex_);
  while (uploaded_.front().number + 1 < piece) {
    uploaded_.pop_front();
  }
}

std::uint64_t LogUploader::pieces_end() const {
  MutexLock lock(mutex_);
  return uploaded_.empty() ? 0 : uploaded_.back().number + 1;
}

std::optional<std::chrono::nanoseconds> LogUploader::in_flight_since() const {
  MutexLock lock(mutex_);
  return in_flight_since_;
}

}  // namespace firn
