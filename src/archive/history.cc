// SPDX-License-Identifier: Apache-2.0
#include "archive/history.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "archive/log_piece.h"
#include "base/check.h"
#include "base/text/timestamp.h"

namespace firn {
namespace {

// The manifests of one run, and a number beyond its pieces.
struct RunBounds {
  std::uint64_t first_manifest = 0;
  std::uint64_t last_manifest = 0;
  std::uint64_t pieces_limit = 0;
};

Result<RunBounds> BoundsOf(ArchiveStore& store, const ArchiveManifest& newest, std::size_t index) {
  const std::uint64_t first = std::max(newest.runs[index].first_manifest, newest.horizon);
  if (index + 1 < newest.runs.size()) {
    const ArchiveManifest::Run& next = newest.runs[index + 1];
    return RunBounds{first, next.first_manifest - 1, next.id};
  }
  FIRN_TRY_ASSIGN(const std::uint64_t end, FindLogEnd(store, newest.base->pieces_end));
  return RunBounds{first, newest.number, end};
}

// Returns the last state of the run whose last base this is. Later runs may have no base.
Result<StatePoint> EndOfRun(ArchiveStore& store, const ArchiveBase& base, std::uint64_t limit) {
  FIRN_TRY_ASSIGN(PieceHeader last, ReadPieceHeader(store, limit - 1));
  if (last.run != base.run) {
    FIRN_TRY_ASSIGN(last, ReadPieceHeader(store, base.pieces_end - 1));
    while (last.number + 1 < limit) {
      FIRN_TRY_ASSIGN(PieceHeader middle,
                      ReadPieceHeader(store, last.number + (limit - last.number) / 2));
      if (middle.run == base.run) {
        last = std::move(middle);
      } else {
        limit = middle.number;
      }
    }
  }
  last.last.time = std::max(last.last.time, base.point.time);
  return std::move(last.last);
}

bool IsBefore(const RestoreTarget& target, const StatePoint& point) {
  return target.IsBefore(point.time, point.sequence, point.applied.state);
}

std::uint64_t NumberOf(const RestoreTarget& target, const StatePoint& point) {
  return target.revision_of ? target.revision_of(point.applied.state) : point.sequence.value;
}

std::string DescribePoint(const RestoreTarget& target, const StatePoint& point) {
  return text::Timestamp(point.time) + " (" + (target.revision_of ? "revision " : "sequence ") +
         std::to_string(NumberOf(target, point)) + ")";
}

Error NoSuchMoment(const ArchiveStore& store, const RestoreTarget& target,
                   const std::optional<StatePoint>& before,
                   const std::optional<StatePoint>& after) {
  const Moment& moment = target.moment;
  std::string text = store.url() + ": cannot restore " +
                     (moment.time ? text::Timestamp(moment.time->time_since_epoch())
                                  : (target.revision_of ? "revision " : "sequence ") +
                                        std::to_string(*moment.sequence));
  if (before && after) {
    text += ", which is in a gap of the history: choose " + DescribePoint(target, *before) +
            " or " + DescribePoint(target, *after);
  } else {
    text += before ? ": the history ends at " + DescribePoint(target, *before)
                   : ": the history starts at " + DescribePoint(target, *after);
  }
  return {ErrorCode::kNotFound, std::move(text)};
}

// A time after the newest run is reached, because an idle writer uploads nothing.
bool Reaches(const StatePoint& end, const RestoreTarget& target, bool is_newest) {
  return target.moment.time ? is_newest || target.moment.time->time_since_epoch() <= end.time
                            : *target.moment.sequence <= NumberOf(target, end);
}

}  // namespace

bool RestoreTarget::IsBefore(UnixTime time, SequenceNumber sequence,
                             std::string_view applied_state) const {
  if (moment.time) {
    return moment.time->time_since_epoch() < time;
  }
  return moment.sequence &&
         *moment.sequence < (revision_of ? revision_of(applied_state) : sequence.value);
}

Result<ArchiveManifest> ReadRestorableManifest(ArchiveStore& store) {
  FIRN_TRY_ASSIGN(std::optional<ArchiveManifest> newest, ReadNewestManifest(store));
  if (!newest) {
    return Error{ErrorCode::kNotFound, store.url() + ": no archive found"};
  }
  if (!newest->base) {
    return Error{ErrorCode::kNotFound,
                 store.url() + ": nothing can be restored, because the first upload is unfinished"};
  }
  return *std::move(newest);
}

Result<std::vector<HistorySpan>> ReadHistory(ArchiveStore& store) {
  FIRN_TRY_ASSIGN(const ArchiveManifest newest, ReadRestorableManifest(store));
  std::vector<HistorySpan> spans;
  for (std::size_t index = 0; index < newest.runs.size(); ++index) {
    FIRN_TRY_ASSIGN(const RunBounds bounds, BoundsOf(store, newest, index));
    FIRN_TRY_ASSIGN(const auto first, ReadManifestWithBase(store, bounds.first_manifest));
    FIRN_TRY_ASSIGN(const auto last, ReadManifestWithBase(store, bounds.last_manifest));
    FIRN_TRY_ASSIGN(StatePoint end, EndOfRun(store, *last.base, bounds.pieces_limit));
    spans.push_back({first.base->point, std::move(end), newest.runs[index].cause});
  }
  return spans;
}

// After a takeover by a restored copy, several runs have a sequence. The newest wins.
Result<RestorePlan> PlanRestore(ArchiveStore& store, const RestoreTarget& target) {
  if (target.moment.time && target.moment.sequence) {
    return Error{ErrorCode::kInvalidArgument, "a moment has a time or a sequence, not both"};
  }
  FIRN_TRY_ASSIGN(ArchiveManifest newest, ReadRestorableManifest(store));
  std::optional<StatePoint> before;
  std::optional<StatePoint> after;
  for (std::size_t index = newest.runs.size(); index-- > 0;) {
    FIRN_TRY_ASSIGN(const RunBounds bounds, BoundsOf(store, newest, index));
    if (!target.moment.time && !target.moment.sequence) {
      return RestorePlan{std::move(newest), bounds.pieces_limit};
    }
    FIRN_TRY_ASSIGN(ArchiveManifest first, ReadManifestWithBase(store, bounds.first_manifest));
    if (IsBefore(target, first.base->point)) {
      after = before ? after : first.base->point;
      continue;
    }
    FIRN_TRY_ASSIGN(ArchiveManifest found,
                    LastManifestWhere(store, std::move(first), bounds.last_manifest,
                                      [&](const auto& it) { return !IsBefore(target, it.point); }));
    if (found.number < bounds.last_manifest) {
      return RestorePlan{std::move(found), bounds.pieces_limit};
    }
    // If the last piece is damaged, the replay finds out whether it matters.
    const Result<StatePoint> end = EndOfRun(store, *found.base, bounds.pieces_limit);
    if (!end && end.error().code != ErrorCode::kCorruption) {
      return end.error();
    }
    if (!end || Reaches(*end, target, index + 1 == newest.runs.size())) {
      return RestorePlan{std::move(found), bounds.pieces_limit};
    }
    before = before.value_or(*end);
    if (target.moment.time) {
      break;
    }
  }
  return NoSuchMoment(store, target, before, after);
}

}  // namespace firn
