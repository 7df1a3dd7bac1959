// SPDX-License-Identifier: Apache-2.0
#include "archive/format/log_search.h"

#include <algorithm>
#include <string>
#include <utility>

#include "archive/format/archive_manifest.h"
#include "archive/format/frames.h"
#include "base/check.h"

namespace firn {
namespace {

// Visits the state after each record of a piece, and then that of its header.
Result<void> VisitStates(ArchiveStore& store, std::uint64_t number,
                         const std::function<void(const StatePoint&)>& visit) {
  FIRN_TRY_ASSIGN(const std::string bytes, store.Get(PieceObject(number)));
  const auto visit_record = [&visit](const ArchivedRecord& record) {
    visit(record.point());
    return true;
  };
  Decoder in(bytes);
  const Result<PieceHeader> header = TakePieceHeader(in, number);
  const Result<bool> read =
      header ? VisitRecords(*header, in.rest(), visit_record) : header.error();
  if (!read) {
    return store.At(PieceObject(number), read.error());
  }
  visit(header->last);
  return {};
}

// Like StatesAround for the end of era 0, but leaves out the piece in which it lies.
Result<StateRange> HeadersAroundFirstStamp(ArchiveStore& store, PieceNumbers pieces,
                                           const StateRange& states) {
  FIRN_TRY_ASSIGN(const auto before,
                  LastPieceWhere(store, pieces, [](const auto& it) { return it.last.era == 0; }));
  pieces.begin = before ? before->number + 1 : pieces.begin;
  FIRN_TRY_ASSIGN(const auto after, FirstIntactPiece(store, pieces));
  return StateRange{before ? before->last : states.first,
                    after && after->last.era > 0 ? after->last : states.last};
}

}  // namespace

Result<std::optional<PieceHeader>> FirstIntactPiece(ArchiveStore& store, PieceNumbers pieces) {
  for (std::size_t tries = 0; pieces.begin < pieces.end && tries < kDamagedInARowMax; ++tries) {
    if (Result<PieceHeader> read = ReadPieceHeader(store, pieces.begin); !HasDamage(read)) {
      FIRN_TRY(read);
      return std::optional(*std::move(read));
    }
    FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> next,
                    store.List(kLogPrefix, PieceObject(pieces.begin), 1));
    pieces.begin = next.empty() ? pieces.end
                                : std::max(pieces.begin + 1, NumberAfter(kLogPrefix, next[0].name));
  }
  return std::optional<PieceHeader>();
}

// Tries the last piece first, which is the usual answer.
Result<std::optional<PieceHeader>> LastPieceWhere(
    ArchiveStore& store, PieceNumbers pieces,
    const std::function<bool(const PieceHeader&)>& holds) {
  std::optional<PieceHeader> found;
  for (std::uint64_t probe = pieces.end - 1; pieces.begin < pieces.end;
       probe = pieces.begin + (pieces.end - pieces.begin) / 2) {
    FIRN_TRY_ASSIGN(std::optional<PieceHeader> header,
                    FirstIntactPiece(store, {probe, pieces.end}));
    if (header && holds(*header)) {
      pieces.begin = header->number + 1;
      found = std::move(header);
    } else {
      pieces.end = probe;
    }
  }
  return found;
}

Result<StateRange> StatesAround(ArchiveStore& store, PieceNumbers pieces, StateRange states,
                                Stamp stamp) {
  bool is_past = false;
  const auto narrow = [&](const StatePoint& point) {
    if (point.stamp() > stamp && !std::exchange(is_past, true)) {
      states.last = point;
    } else if (!is_past && point.sequence >= states.first.sequence) {
      const Stamp later = std::max(states.first.stamp(), point.stamp());
      states.first = point;
      states.first.set_stamp(later);
    }
  };
  FIRN_TRY_ASSIGN(const std::optional<PieceHeader> before,
                  LastPieceWhere(store, pieces, [stamp](const PieceHeader& header) {
                    return header.last.stamp() <= stamp;
                  }));
  if (before) {
    narrow(before->last);
    pieces.begin = before->number + 1;
  }
  if (pieces.begin < pieces.end) {
    FIRN_TRY(VisitStates(store, pieces.begin, narrow));
  }
  return states;
}

Result<std::vector<StateRange>> SplitIntoEras(ArchiveStore& store, PieceNumbers pieces,
                                              StateRange states) {
  std::vector<StateRange> eras;
  while (states.first.era < states.last.era) {
    Result<StateRange> step =
        StatesAround(store, pieces, states, {states.first.era, StampTime::max()});
    const bool ends_unstamped = states.first.era == 0;  // That is no step of a clock.
    if (ends_unstamped && HasDamage(step)) {
      step = HeadersAroundFirstStamp(store, pieces, states);
    } else if (ends_unstamped && step) {
      step->first.time = std::max(step->first.time, step->last.time);
    }
    FIRN_TRY(step);
    eras.push_back({std::exchange(states.first, std::move(step->last)), std::move(step->first)});
  }
  eras.push_back(std::move(states));
  return eras;
}

}  // namespace firn
