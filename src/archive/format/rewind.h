// SPDX-License-Identifier: Apache-2.0
//
// A replica's chains overlap: after a crash, it resumes from its tables and applies the later
// entries again. They are parts of one history, unless its directory lacks entries that it has
// archived. If a cluster's disks have gone back to a snapshot, new entries then reuse the indexes
// and revisions of the abandoned ones. If only this member has lost its log, it gets the same
// entries again. The member cannot tell which at its start, so it records a rewind in both cases.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "archive/format/archive_store.h"
#include "archive/format/log_search.h"
#include "archive/format/state_point.h"
#include "base/coding.h"
#include "base/stamp.h"

namespace firn {

struct Rewind {
  // Whether the cluster has written since, given its state now and the end of an earlier history.
  // It takes two comparisons: the one with `opened_at` misses a write if the member's clock is
  // ahead, and the one with `earlier` if the leader's clock has gone back with the disks.
  bool IsFollowedByWrite(const StatePoint& state, const StatePoint& earlier) const {
    return state.era > 0 && (state.time >= opened_at || state.time > earlier.time);
  }

  std::uint64_t piece = 0;    // The first piece of the new history.
  StampTime opened_at{0};     // When the member started, by its wall clock.
  StampTime abandoned_at{0};  // The latest stamp of the previous history.
};

void PutRewinds(std::string& out, std::span<const Rewind> rewinds);
std::vector<Rewind> TakeRewinds(Decoder& in);

// Returns the rewind that started the history to which `piece` belongs.
std::optional<Rewind> RewindAt(std::span<const Rewind> rewinds, std::uint64_t piece);
// Identifies a history by its first piece. The history before any rewind is 0.
inline std::uint64_t HistoryOf(const std::optional<Rewind>& rewind) {
  return rewind ? rewind->piece : 0;
}

// A state of a replica, and the rewind that has started its history.
struct HistoryPoint : StatePoint {
  std::optional<Rewind> rewind{};
};

// Within a history, the state with the later stamp also has the higher index. A later stamp with a
// lower index therefore exposes a rewind, even after the loss of the manifests.
inline bool IsStampedLater(const StatePoint& state, const StatePoint& other) {
  return other.era > 0 && state.era >= other.era && state.time > other.time;
}

// Whether `earlier`, which precedes `later` in the log, is nevertheless the member's newer state.
// That is so while the member applies entries again after a crash.
bool IsEarlierOneNewer(const HistoryPoint& earlier, const HistoryPoint& later);

// The log of a new history looks idle while the abandoned one was written. Cuts that stretch out of
// `spans`, which `pieces` connect.
Result<void> CutAbandonedTime(ArchiveStore& store, PieceNumbers pieces, StampTime abandoned_at,
                              std::vector<StateRange>& spans);

}  // namespace firn
