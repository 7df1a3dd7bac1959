// SPDX-License-Identifier: Apache-2.0
//
// Lets a callback move its work off a thread that must not block.
#pragma once

#include <functional>

namespace firn::server {

class TaskRunner {
 public:
  virtual ~TaskRunner() = default;
  // Runs the task soon. Any thread.
  virtual void Post(std::function<void()> task) = 0;
};

}  // namespace firn::server
