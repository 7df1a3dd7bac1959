// SPDX-License-Identifier: Apache-2.0
//
// The hold id of a commit that must not wait for holds (docs/protocol/peer.md, "Holds").
#pragma once

#include <cstdint>

namespace firn {

inline constexpr std::uint64_t kNoWaitHoldId = UINT64_MAX;

}  // namespace firn
