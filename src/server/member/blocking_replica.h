// SPDX-License-Identifier: Apache-2.0
//
// Blocking requests for the rows that a node writes itself.
#pragma once

#include <chrono>
#include <functional>

#include "env/scheduler.h"
#include "replica/replica.h"

namespace firn::server {

// Each step returns kUnknown on timeout or shutdown. Worker threads only.
struct BlockingReplica {
  // Waits until all acknowledged writes are applied locally.
  CommandStatus CatchUp() const;
  // Commits the command and catches up. Copies only its operations, so other views must be static.
  CommandReply Write(Command command) const;

  Replica& replica;
  Scheduler& scheduler;
  std::chrono::seconds timeout;
  std::function<bool()> is_stopping = [] { return false; };
};

}  // namespace firn::server
