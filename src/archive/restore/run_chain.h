// SPDX-License-Identifier: Apache-2.0
//
// A chain is a run that the manifest lists, and the unlisted runs after it (chain_order.h).
// Within a chain, stamps and sequences never decrease, so a bisection finds any moment. Between
// chains, both may start over. Reads each of its ends once, when asked. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/format/archive_store.h"
#include "archive/format/log_piece.h"
#include "archive/format/log_search.h"
#include "archive/format/rewind.h"

namespace firn {

struct RunEnd {
  StatePoint point;
  std::uint64_t pieces_end = 0;
  std::optional<PieceHeader> piece{};  // The run's last intact piece.
  // Set if the next piece is damaged, so that the run may continue beyond `point`.
  std::optional<Error> damage{};
};

// No piece from `pieces_limit` on belongs to the run.
// `known` is a header that the caller has already read, which may save the request.
Result<RunEnd> FindRunEnd(ArchiveStore& store, const ArchiveBase& base, std::uint64_t pieces_limit,
                          const std::optional<PieceHeader>& known = {});

// Like RunChain::Eras, for the states from `base` to `end`.
Result<std::vector<StateRange>> SplitRun(ArchiveStore& store, const ArchiveBase& base,
                                         const RunEnd& end,
                                         std::span<const StampTime> abandoned_at);

class RunChain {
 public:
  struct Bounds {
    std::uint64_t first_manifest = 0;
    std::uint64_t last_manifest = 0;
    PieceNumbers pieces{};  // They may end with runs that have no base.
    RunCause cause = RunCause::kOpen;
    std::optional<Rewind> rewind{};  // The rewind that started the chain's history.
    // The last rewind up to the chain's last piece. It differs if a later history has no base.
    std::optional<Rewind> last_rewind{};
    // Where each earlier history ended. The chain may log the entries around those times again.
    std::vector<StampTime> abandoned_at{};
  };

  // Returns the archive's chains, oldest first. There is at least one. kNotFound if the store has
  // no base.
  static Result<std::vector<RunChain>> ReadAll(ArchiveStore& store);

  RunChain(ArchiveStore& store, const Bounds& bounds) : store_(&store), bounds_(bounds) {}

  const Bounds& bounds() const { return bounds_; }
  // The oldest and the newest intact manifest.
  const Result<ArchiveManifest>& First();
  const Result<ArchiveManifest>& Last();
  // The end of the chain's last run that has a base.
  const Result<RunEnd>& End();
  // Returns the states from First to End as one range for each era, and one more for each gap that
  // a rewind has left. See RestoreTarget for `abandoned_at`.
  Result<std::vector<StateRange>> Eras(std::vector<StampTime> abandoned_at = {});
  // Frees the manifests.
  void Release();

 private:
  ArchiveStore* store_;
  Bounds bounds_;
  std::optional<Result<ArchiveManifest>> first_;
  std::optional<Result<ArchiveManifest>> last_;
  std::optional<Result<RunEnd>> end_;
};

// The newest manifest, which has a base. kNotFound if nothing was archived, and kCorruption if the
// manifests are missing.
Result<ArchiveManifest> ReadRestorableManifest(ArchiveStore& store);

}  // namespace firn
