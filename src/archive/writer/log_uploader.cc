// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/log_uploader.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

void LogUploader::Start(const PieceHeader& seal, Authorship authorship) {
  writer_ = seal.writer;
  authorship_ = std::move(authorship);
  previous_ = {.number = seal.number,
               .run = seal.run,
               .local_run = LocalRun{}.number,
               .last_sequence = seal.last.sequence};
  MutexLock lock(mutex_);
  uploaded_ = {previous_};
}

void LogUploader::Prepare(BacklogBatch batch) {
  FIRN_INVARIANT("I-A2",
                 batch.end.run.number > previous_.local_run ||
                     (batch.end.run.number == previous_.local_run &&
                      batch.end.ticket == previous_.ticket + batch.blocks),
                 batch.end.run.number, previous_.local_run, batch.end.ticket, previous_.ticket);
  const std::uint64_t number = previous_.number + 1;
  in_flight_ = {.number = number,
                .run = batch.end.run.number == previous_.local_run ? previous_.run : number,
                .local_run = batch.end.run.number,
                .ticket = batch.end.ticket,
                .last_sequence = batch.last.sequence};
  {
    MutexLock lock(mutex_);
    in_flight_since_ = batch.since;
  }
  const PieceHeader header{.number = in_flight_.number,
                           .writer = writer_,
                           .run = in_flight_.run,
                           .frames_bytes = batch.frames->bytes(),
                           .last = std::move(batch.last),
                           .is_closed = batch.is_closed};
  content_ = std::move(batch.frames);
  content_->PrependHeader(Encode(header));
  before_put_(header);
}

bool LogUploader::TakeNext(std::uint64_t ticket) {
  if (content_ == nullptr) {
    if (std::optional<BacklogBatch> batch = backlog_.Take(ticket)) {
      Prepare(*std::move(batch));
    }
  }
  return content_ != nullptr;
}

void LogUploader::ReleasePiece() {
  if (content_ != nullptr && content_->is_damaged()) {
    backlog_.NoteTakenLost(in_flight_since());
  }
  content_.reset();
  backlog_.ReleaseTaken();
}

void LogUploader::SkipTo(std::uint64_t number) {
  MutexLock lock(mutex_);
  skip_to_ = std::max(skip_to_, number);
}

void LogUploader::SkipStrayPieces() {
  {
    MutexLock lock(mutex_);
    if (skip_to_ <= previous_.number + 1) {
      return;
    }
    previous_.number = skip_to_ - 1;
  }
  backlog_.Restart();
  ReleasePiece();
  MutexLock lock(mutex_);
  in_flight_since_.reset();
}

Result<bool> LogUploader::Upload(std::uint64_t ticket) {
  SkipStrayPieces();
  if (!TakeNext(ticket)) {
    return false;
  }
  Result<bool> put = store_.PutOnce(
      PieceObject(in_flight_.number),
      {.bytes = content_->bytes(), .read = std::bind_front(&PieceContent::Read, content_.get())});
  if (!put && content_->is_damaged()) {
    // If an earlier attempt has reached the store, the next piece finds it as a stray one.
    ReleasePiece();
    MutexLock lock(mutex_);
    in_flight_since_.reset();
    return false;
  }
  FIRN_TRY_ASSIGN(const bool is_own, std::move(put));
  if (!is_own) {
    FIRN_TRY_ASSIGN(const ArchiveSurvey survey, SurveyOwnArchive(store_, authorship_));
    SkipTo(std::max(survey.log_end, in_flight_.number + 1));
    SkipStrayPieces();
    return false;
  }
  ReleasePiece();
  previous_ = in_flight_;
  MutexLock lock(mutex_);
  uploaded_.push_back(in_flight_);
  in_flight_since_.reset();
  return true;
}

Result<RunPlace> LogUploader::SaveRest(SavedPieces& saved, std::uint64_t bytes_max) {
  backlog_.Pack();
  for (; TakeNext(BacklogMark::kDropped); previous_ = in_flight_) {
    if (saved.bytes() > bytes_max) {
      return Error{ErrorCode::kNoSpace, "the backlog is full"};
    }
    const Result<void> added = saved.Add(in_flight_.number, *content_);
    ReleasePiece();
    FIRN_TRY(added);
  }
  return RunPlace{.run = previous_.run,
                  .pieces_end = previous_.number + 1,
                  .last_sequence = previous_.last_sequence};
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
