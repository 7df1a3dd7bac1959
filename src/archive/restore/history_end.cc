// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/history_end.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include "archive/format/log_search.h"
#include "base/check.h"

namespace firn {
namespace {

// Returns the last intact piece, and removes its run from `pieces`.
Result<std::optional<PieceHeader>> PopRun(ArchiveStore& store, PieceNumbers& pieces) {
  FIRN_TRY_ASSIGN(std::optional<PieceHeader> last,
                  LastPieceWhere(store, pieces, [](const PieceHeader&) { return true; }));
  if (last) {
    pieces.end = std::min(last->run, last->number);
  }
  return last;
}

// Returns the last state up to `stamp` and the state after it, in the run that ends with `last`. If
// the run has no such state, or is damaged there, the nearest known state is used.
Result<StateRange> RunAround(ArchiveStore& store, const PieceHeader& last, Stamp stamp) {
  FIRN_TRY_ASSIGN(const auto first, FirstIntactPiece(store, {last.run, last.number}));
  const StatePoint& start = first ? first->last : last.last;
  if (start.stamp() > stamp) {
    return StateRange{start, start};
  }
  const StateRange whole{start, last.last};
  Result<StateRange> around = StatesAround(store, {last.run, last.number + 1}, whole, stamp);
  return HasDamage(around) ? whole : around;
}

// Empty if one of the two runs has the state at which the other ends.
Result<std::optional<Rewind>> FindRewindBetween(ArchiveStore& store, const PieceHeader& previous,
                                                Stamp history_end, const PieceHeader& next) {
  FIRN_TRY_ASSIGN(const auto seal, FirstIntactPiece(store, {next.run, next.run + 1}));
  if (history_end.era == 0 || (seal && seal->writer == previous.writer)) {
    return std::optional<Rewind>();
  }
  FIRN_TRY_ASSIGN(const StateRange in_next, RunAround(store, next, history_end));
  FIRN_TRY_ASSIGN(const StateRange in_previous, RunAround(store, previous, next.last.stamp()));
  if (in_next.first.stamp() == history_end || in_previous.first.stamp() == next.last.stamp()) {
    return std::optional<Rewind>();
  }
  return std::optional(
      Rewind{.piece = next.run, .opened_at = in_next.last.time, .abandoned_at = history_end.time});
}

}  // namespace

Result<StatePoint> FindHistoryEnd(ArchiveStore& store, const ArchiveManifest& manifest,
                                  std::uint64_t pieces_end) {
  PieceNumbers pieces{std::max(HistoryOf(RewindAt(manifest.rewinds, pieces_end - 1)),
                               manifest.runs.empty() ? 1 : manifest.runs.front().id),
                      pieces_end};
  const auto progress = [](const StatePoint& it) {
    return std::pair(it.era > 0 ? it.stamp() : Stamp{}, it.applied.index);
  };
  StatePoint end =
      manifest.base && manifest.base->run >= pieces.begin ? manifest.base->point : StatePoint{};
  while (true) {
    FIRN_TRY_ASSIGN(const std::optional<PieceHeader> piece, PopRun(store, pieces));
    if (!piece) {
      return end;
    }
    const bool is_listed =
        std::ranges::count(manifest.runs, piece->run, &ArchiveManifest::Run::id) > 0;
    // The seal of a failed claim may be of any history.
    if ((is_listed || !piece->IsOnlySeal()) && progress(piece->last) > progress(end)) {
      end = piece->last;
    }
  }
}

Result<std::vector<Rewind>> FindLostRewinds(ArchiveStore& store, const ArchiveManifest& newest,
                                            std::uint64_t log_end) {
  std::vector<PieceHeader> runs;  // The last piece of each run, newest first.
  for (PieceNumbers pieces{1, log_end};;) {
    FIRN_TRY_ASSIGN(const std::optional<PieceHeader> last, PopRun(store, pieces));
    if (!last) {
      break;
    }
    const bool is_recorded = last->writer == newest.writer || last->run <= newest.epoch;
    if (is_recorded || !last->IsOnlySeal()) {
      runs.push_back(*last);
    }
    if (is_recorded) {
      break;
    }
  }
  std::vector<Rewind> rewinds;
  if (runs.size() < 2) {
    return rewinds;
  }
  const PieceHeader* previous = &runs.back();
  FIRN_TRY_ASSIGN(const StatePoint recorded, FindHistoryEnd(store, newest, previous->number + 1));
  Stamp end = recorded.stamp();
  for (const PieceHeader& next : runs | std::views::reverse | std::views::drop(1)) {
    FIRN_TRY_ASSIGN(const auto rewind, FindRewindBetween(store, *previous, end, next));
    if (rewind) {
      rewinds.push_back(*rewind);
    }
    end = rewind ? next.last.stamp() : std::max(end, next.last.stamp());
    previous = &next;
  }
  return rewinds;
}

Result<void> AddLostRewinds(ArchiveStore& store, ArchiveManifest& newest, std::uint64_t log_end) {
  FIRN_TRY_ASSIGN(const std::vector<Rewind> lost, FindLostRewinds(store, newest, log_end));
  newest.rewinds.insert(newest.rewinds.end(), lost.begin(), lost.end());
  return {};
}

}  // namespace firn
