// SPDX-License-Identifier: Apache-2.0
//
// What one member's status says about the way to its cluster.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace firn::client {

inline constexpr const char* kStatusPath = "/firn.v1.ClusterService/GetStatus";

struct Routes {
  // The user's addresses, and then the members' that the client may use. Empty keeps the known
  // ones.
  std::vector<std::string> endpoints{};
  std::uint64_t cluster_id = 0;  // 0 if unknown. Otherwise nodes of other clusters refuse calls.
  std::uint64_t origin_id = 0;   // 0 if unknown. See GetStatusResponse::origin_id.
  bool has_one_member = false;

  std::string source{};    // The address that has returned the status. The rest needs it.
  bool is_direct = false;  // The member advertises that address, so no proxy is between them.
  std::uint64_t node_id = 0;
  std::uint64_t leader_id = 0;  // 0 if the member knows no leader.
  std::uint64_t term = 0;
};

}  // namespace firn::client
