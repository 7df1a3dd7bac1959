// SPDX-License-Identifier: Apache-2.0
//
// Finds states in the log by bisection, around damaged and missing pieces.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"
#include "archive/format/state_point.h"

namespace firn {

struct PieceNumbers {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
};

struct StateRange {
  StatePoint first;
  StatePoint last;
};

Result<std::optional<PieceHeader>> FirstIntactPiece(ArchiveStore& store, PieceNumbers pieces);
// Returns the last intact header that satisfies `holds`. Once `holds` is false for a piece, it must
// be false for all later ones.
Result<std::optional<PieceHeader>> LastPieceWhere(
    ArchiveStore& store, PieceNumbers pieces, const std::function<bool(const PieceHeader&)>& holds);

// Narrows `states`, which `pieces` connect, to the last state up to `stamp` and the one after it.
Result<StateRange> StatesAround(ArchiveStore& store, PieceNumbers pieces, StateRange states,
                                Stamp stamp);
// Returns one range for each era. Makes no request if there is only one.
Result<std::vector<StateRange>> SplitIntoEras(ArchiveStore& store, PieceNumbers pieces,
                                              StateRange states);

}  // namespace firn
