// SPDX-License-Identifier: Apache-2.0
//
// What a stream of changes covers, in a directory or on a cluster.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "db/read/scan_bounds.h"
#include "db/write/keyspaces.h"

namespace firn {

struct ChangeRequest {
  struct Scope {
    Keyspaces::Reference keyspace{};  // Null for the default keyspace.
    ScanBounds keys{};                // Those with one prefix, which is their lower bound.
  };

  std::uint64_t sequence = 0;
  std::optional<Scope> scope{};  // Unset: all keyspaces.
  std::chrono::milliseconds wait{0};
};

}  // namespace firn
