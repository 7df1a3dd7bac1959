// SPDX-License-Identifier: Apache-2.0
//
// How a node became a member of its cluster at this startup.
#pragma once

#include <cstdint>

namespace firn::cluster {

enum class StartKind : std::uint8_t { kRestarted, kFounded, kJoined };

}  // namespace firn::cluster
