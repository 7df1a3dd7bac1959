// SPDX-License-Identifier: Apache-2.0
//
// Turns the backlog into pieces of the log, one after another, and remembers where its blocks went.
// Start, Upload and SaveRest need one caller at a time; the rest is thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"
#include "archive/writer/log_backlog.h"
#include "archive/writer/saved_pieces.h"
#include "archive/writer/survey.h"
#include "base/mutex.h"

namespace firn {

// The uploaded pieces of a run that a base needs; see ArchiveBase.
struct RunPlace {
  std::uint64_t run = 0;
  std::uint64_t first_piece = 0;
  std::uint64_t pieces_end = 0;
  SequenceNumber last_sequence{};
};

class LogUploader {
 public:
  // `before_put` runs once for each piece.
  LogUploader(ArchiveStore& store, LogBacklog& backlog,
              std::function<void(const PieceHeader&)> before_put)
      : store_(store), backlog_(backlog), before_put_(std::move(before_put)) {}

  void Start(const PieceHeader& seal, Authorship authorship) FIRN_EXCLUDES(mutex_);
  // Uploads one piece, if LogBacklog::Take offers one. After an error, it retries the same piece.
  Result<bool> Upload(std::uint64_t ticket) FIRN_EXCLUDES(mutex_);
  // Saves the pieces that Upload has left, up to about `bytes_max` in all. Returns where they end.
  Result<RunPlace> SaveRest(SavedPieces& saved, std::uint64_t bytes_max) FIRN_EXCLUDES(mutex_);
  // The store has stray pieces below `number`, so Upload starts a new run there.
  void SkipTo(std::uint64_t number) FIRN_EXCLUDES(mutex_);

  // Returns nullopt until the log has all records up to `mark`.
  std::optional<RunPlace> PlaceOf(const BacklogMark& mark, SequenceNumber flushed) const
      FIRN_EXCLUDES(mutex_);
  // Whether the log has moved on to a later run.
  bool HasLeft(const LocalRun& run) const FIRN_EXCLUDES(mutex_);
  // No later base needs the pieces below this one.
  void Forget(std::uint64_t piece) FIRN_EXCLUDES(mutex_);

  std::uint64_t pieces_end() const FIRN_EXCLUDES(mutex_);
  // When the oldest record of the piece in flight was committed.
  std::optional<std::chrono::nanoseconds> in_flight_since() const FIRN_EXCLUDES(mutex_);

 private:
  struct Uploaded {
    std::uint64_t number = 0;
    std::uint64_t run = 0;
    std::uint64_t local_run = 0;
    std::uint64_t ticket = 0;
    SequenceNumber last_sequence{};
  };

  // Returns false if no piece is in flight afterwards.
  bool TakeNext(std::uint64_t ticket) FIRN_EXCLUDES(mutex_);
  void Prepare(BacklogBatch batch) FIRN_EXCLUDES(mutex_);
  void ReleasePiece() FIRN_EXCLUDES(mutex_);
  void SkipStrayPieces() FIRN_EXCLUDES(mutex_);

  ArchiveStore& store_;
  LogBacklog& backlog_;
  const std::function<void(const PieceHeader&)> before_put_;
  Authorship authorship_;
  std::uint64_t writer_ = 0;
  Uploaded previous_;  // The last piece that was uploaded, saved or skipped.
  Uploaded in_flight_;
  std::unique_ptr<PieceContent> content_;  // Null if no piece is in flight.

  mutable Mutex mutex_;
  std::deque<Uploaded> uploaded_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t skip_to_ FIRN_GUARDED_BY(mutex_) = 0;
  std::optional<std::chrono::nanoseconds> in_flight_since_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn
