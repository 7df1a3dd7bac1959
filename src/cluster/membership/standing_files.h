// SPDX-License-Identifier: Apache-2.0
//
// The files that limit a member's right to serve (docs/internals/format/raft-log.md). Their format
// is that of name_value_lines.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::cluster {

inline constexpr std::string_view kFirstStartFileName = "FIRST_START";
inline constexpr std::string_view kClaimFileName = "CLAIMED";
inline constexpr std::string_view kFenceFileName = "FENCED";

// How a node became a member. It shows whether its cluster may be a second one after lost disks.
struct FirstStart {
  std::string list;          // The founder's --join, until the cluster has had a majority of it.
  std::string join;          // This node's --join when it became a member.
  std::string peer_address;  // Its advertised address then.
};

std::string Encode(const FirstStart& start);
// Returns nothing if the text is damaged.
std::optional<FirstStart> DecodeFirstStart(std::string_view text);

// The error with which a fenced node stops, and refuses to start. FENCED holds `why`.
Error FenceError(const std::string& why, const std::string& data, bool uses_peer_urls);

}  // namespace firn::cluster
