// SPDX-License-Identifier: Apache-2.0
//
// Chooses the cluster and the member whose archive proves a moment. A member that cannot be read is
// skipped only if it cannot have a better answer.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "archive/restore/restore_plan.h"
#include "env/scheduler.h"
#include "replica/restore/archive_catalog.h"

namespace firn {

// At most one is set. With none, the newest state is wanted.
struct WantedMoment {
  bool is_newest() const { return !time && !revision && !etcd_revision; }

  std::optional<ClockTick> time{};
  // A revision of firn.v1, or the library's sequence.
  std::optional<std::uint64_t> revision{};
  std::optional<std::uint64_t> etcd_revision{};
  std::shared_ptr<Scheduler> scheduler{};  // For the downloads. If null, the search starts threads.
};

struct FoundMoment {
  FoundArchive archive;
  RestorePlan plan{};
  StatePoint point{};                   // What the plan restores.
  std::vector<std::string> warnings{};  // What the operator should know about a right state.
  // The wanted revision lies within the log entry after `point`. FindMoment refuses that.
  bool splits_entry = false;
};

// Returns false while the logs end before the moment, so that waiting may help.
Result<bool> Reaches(std::span<const FoundArchive> archives, const WantedMoment& wanted);

// kNotFound if no archive proves the moment; kInvalidArgument if several clusters might.
Result<FoundMoment> FindMoment(std::span<const FoundArchive> archives, const WantedMoment& wanted);

}  // namespace firn
