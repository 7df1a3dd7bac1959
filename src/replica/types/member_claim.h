// SPDX-License-Identifier: Apache-2.0
//
// A member of another cluster has dialled this node as one of its own.
#pragma once

#include <cstdint>
#include <string>

#include "replica/types/identity.h"
#include "replica/types/member.h"

namespace firn {

struct MemberClaim {
  std::uint64_t cluster = 0;
  NodeId dialler{};
  std::string address{};  // The dialler's peer address.
  NodeId claimed{};       // The member that it has dialled.

  // "node 2 at db2:7201 in cluster 00c0ffee00c0ffee"
  std::string Describe() const {
    return NodeLabel(dialler) + " at " + address + " in cluster " + FormatId(cluster);
  }
};

}  // namespace firn
