// SPDX-License-Identifier: Apache-2.0
//
// Names what is wrong with the clocks by which keys expire. None of it makes a node unready,
// because reads and writes stay correct. Pure functions.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "replica/types/replica_status.h"

namespace firn::server {

struct ClockProblem {
  std::string subject;  // Stays the same while the problem lasts.
  std::string reason;
  std::string next_step;
};

// docs/monitoring/alerts.yml has the same threshold.
inline constexpr std::chrono::milliseconds kNotableClockError{1'000};

std::vector<ClockProblem> DiagnoseClocks(const ClockStatus& clock,
                                         std::chrono::milliseconds tolerance = kNotableClockError);

}  // namespace firn::server
