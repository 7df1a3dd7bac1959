// SPDX-License-Identifier: Apache-2.0
//
// Deletes the objects that no restore within the retention needs. A writer first publishes a new
// horizon in a manifest, which fails if it has been fenced, and only then deletes. So it never
// deletes what a later writer has written or reused (I-A3).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "archive/format/archive_manifest.h"
#include "archive/setup/archive_setup.h"
#include "archive/writer/retention_clock.h"
#include "base/clock.h"

namespace firn {

struct Collection {
  const ArchiveManifest& committed;
  std::uint64_t horizon_max = 0;
  RetentionClock& clock;
  std::vector<std::string> in_use{};        // Objects that old iterators or the next base may need.
  std::function<Result<void>()> proceed{};  // An error ends the collection.
  std::function<void()> flush_soon{};
};

// Not thread-safe.
class GarbageCollector {
 public:
  GarbageCollector(const ArchiveSetup& setup, ArchiveStore& store);

  bool IsDue(const ArchiveManifest& committed) const;
  std::chrono::nanoseconds due_at() const {
    return collected_at_ ? *collected_at_ + setup_.pace.collection_interval
                         : std::chrono::nanoseconds(0);
  }
  // Returns false if a manifest must first publish wanted_horizon. May be repeated after an error.
  Result<bool> Run(Collection collection);
  std::uint64_t wanted_horizon() const { return wanted_horizon_; }
  // Takes the monotonic time of an earlier open's collection.
  void set_collected_at(std::chrono::nanoseconds time) { collected_at_ = time; }

 private:
  Result<std::uint64_t> FindHorizon(const Collection& collection);
  Result<void> FlushOldWrites(const Collection& collection);
  Result<void> DeleteExpired(Collection collection);

  const ArchiveSetup& setup_;
  ArchiveStore& store_;
  const Clock& clock_;
  std::uint64_t wanted_horizon_ = 0;
  bool has_horizon_ = false;  // Whether the collection in progress has chosen its horizon.
  std::optional<std::chrono::nanoseconds> collected_at_;
};

}  // namespace firn
