// SPDX-License-Identifier: Apache-2.0
//
// Blocking requests for the rows that a node writes itself.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>

#include "env/scheduler.h"
#include "replica/replica.h"

namespace firn::cluster {

// Each step returns kUnknown on timeout or shutdown. Worker threads only.
struct BlockingReplica {
  // Waits until all acknowledged writes are applied locally.
  CommandStatus CatchUp() const;
  // Commits the operations in the node's own name, and catches up. The outcome is kAuthChanged if
  // users or roles have changed meanwhile.
  CommandReply Write(std::string_view operations, Condition condition = {}) const;

  Replica& replica;
  Scheduler& scheduler;
  std::chrono::seconds timeout;
  std::function<bool()> is_stopping = [] { return false; };
};

}  // namespace firn::cluster
