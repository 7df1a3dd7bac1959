// SPDX-License-Identifier: Apache-2.0
//
// The hold id of a commit that must not wait for holds (docs/internals/protocol/peer.md, "Holds").
#pragma once

#include <cstdint>

namespace firn {

inline constexpr std::uint64_t kNoWaitHoldId = UINT64_MAX;

// Turns random bits into the id of a hold, which is neither 0 nor kNoWaitHoldId.
constexpr std::uint64_t HoldIdFrom(std::uint64_t random) { return (random >> 1U) | 1U; }
static_assert(HoldIdFrom(0) != 0 && HoldIdFrom(UINT64_MAX) != kNoWaitHoldId);

}  // namespace firn
