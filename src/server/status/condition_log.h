// SPDX-License-Identifier: Apache-2.0
//
// The log lines for a full disk, a shortage of descriptors, damage, and the events of the cluster.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "server/status/condition_detector.h"
#include "server/status/event_log.h"

namespace firn::server {

struct ConditionLog {
  void Write(const ConditionChanges& changes) const;
  // Writes the events that no other part logs: elections, members, snapshots and stalls.
  void Write(const std::vector<NodeEvent>& events) const;

  std::string directory;
  std::function<std::size_t()> descriptor_limit;  // Returns the process's current limit.
};

}  // namespace firn::server
