// SPDX-License-Identifier: Apache-2.0
//
// The lanes of a node's periodic work. They are separate, so that a slow disk delays neither health
// checks nor measurements.
#pragma once

#include "env/scheduler.h"

namespace firn::server {

// Follows the replica's status. Its tasks never use the disk.
inline constexpr Lane kStatusLane{"firn-status"};
// Samples counters and the process's usage.
inline constexpr Lane kSampleLane{"firn-sample"};
// Ends idle scans and backups, and reloads certificates.
inline constexpr Lane kSweepLane{"firn-sweep"};

}  // namespace firn::server
