// SPDX-License-Identifier: Apache-2.0
//
// Turns conditions that no single job sees into events: a full disk, stopped or stalled writes, and
// damage. Not thread-safe.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>

#include "db/tree/background_error.h"
#include "db/tree/counters.h"
#include "db/tree/engine_setup.h"
#include "db/tree/event_log.h"
#include "db/tree/space_reserve.h"
#include "db/tree/tree.h"

namespace firn {

class HealthReporter {
 public:
  struct Dependencies {
    const Tree& tree;
    const BackgroundError& background_error;
    const SpaceReserve& reserve;
    const WriteCounters& counters;
    EventLog& events;
  };
  HealthReporter(const EngineSetup& setup, const Dependencies& uses) : setup_(setup), uses_(uses) {}

  // Each reports what has changed since its last call.
  void ReportChanges();
  void ReportDamage();
  // Stalls are summed up for a second before ReportChanges reports them.
  bool HasUnreportedStalls() const;

 private:
  const EngineSetup& setup_;
  const Dependencies uses_;
  // The state last reported.
  bool had_no_space_ = false;
  bool had_stopped_ = false;
  std::chrono::nanoseconds delays_seen_at_{0};
  std::array<std::uint64_t, 3> delays_seen_{};
};

}  // namespace firn
