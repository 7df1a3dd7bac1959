// SPDX-License-Identifier: Apache-2.0
//
// The part of a ReadView that a mirror serves. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/mutex.h"
#include "db/remote/connection.h"
#include "db/remote/mirror.h"
#include "db/remote/mirror_reads.h"

namespace firn::remote {

class MirrorView {
 public:
  // How the view gets its state.
  enum class Source : std::uint8_t {
    // From a snapshot on the cluster. The mirror serves it if it has the state at that revision.
    kCluster,
    // From the mirror, if that can serve the first read, which must span all later ones.
    kLatest,
    // Likewise, but the state may be old. At a read that the mirror cannot serve, the view moves to
    // a snapshot on the cluster, provided that the earlier reads would be the same there.
    kTentative,
  };

  MirrorView(Mirror& mirror, Source source) : mirror_(mirror), source_(source) {}

  // Returns nullopt if the read must go to the cluster.
  Result<std::optional<ReadResponse>> Read(const ReadRequest& request) FIRN_EXCLUDES(mutex_);
  bool MayServe(const ReadRequest& request) const FIRN_EXCLUDES(mutex_);
  // Takes the response that has opened the view's snapshot. Returns false if the earlier reads do
  // not fit it.
  bool MoveTo(const ReadResponse& opened) FIRN_EXCLUDES(mutex_);

  // Set while there are tentative reads.
  std::optional<ReadPoint> tentative_point() const FIRN_EXCLUDES(mutex_);
  // Whether they would be the same at the point of this response, or at a later one.
  bool AreReadsCurrent(const ReadResponse& latest) const FIRN_EXCLUDES(mutex_);

 private:
  bool Covers(const ReadRequest& request) const;
  Result<std::optional<ReadResponse>> ReadLatest(const ReadRequest& request) FIRN_REQUIRES(mutex_);
  Result<std::optional<ReadResponse>> ReadTentatively(const ReadRequest& request)
      FIRN_REQUIRES(mutex_);
  bool AreReadsSameIn(const SharedMirrorState& later, std::uint64_t clock_max_ms) const
      FIRN_REQUIRES(mutex_);

  Mirror& mirror_;
  mutable Mutex mutex_;
  Source source_ FIRN_GUARDED_BY(mutex_);
  SharedMirrorState state_ FIRN_GUARDED_BY(mutex_);                 // Only for kTentative.
  std::shared_ptr<const MirrorLoan> loan_ FIRN_GUARDED_BY(mutex_);  // For the other sources.
  ExpiryRule rule_ FIRN_GUARDED_BY(mutex_);
  ServedKeys served_ FIRN_GUARDED_BY(mutex_);
  KeySet unseen_ FIRN_GUARDED_BY(mutex_);  // See Mirror::TentativeState.
};

}  // namespace firn::remote
