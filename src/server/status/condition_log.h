// SPDX-License-Identifier: Apache-2.0
//
// The log lines for a full disk, a shortage of descriptors, and damage.
#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "server/status/condition_detector.h"

namespace firn::server {

struct ConditionLog {
  void Write(const ConditionChanges& changes) const;

  std::string directory;
  std::function<std::size_t()> descriptor_limit;  // Returns the process's current limit.
};

}  // namespace firn::server
