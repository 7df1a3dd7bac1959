// SPDX-License-Identifier: Apache-2.0
//
// What a member reports about its archive.
#pragma once

#include <string>

#include "firn/archive.h"

namespace firn {

struct MemberArchiveStatus {
  std::string url;   // As configured, which all members may share.
  std::string name;  // The member's folder below it.
  ArchiveStatus progress{};
};

}  // namespace firn
