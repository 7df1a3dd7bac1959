// SPDX-License-Identifier: Apache-2.0
// Sends a few commits with more mutations than an entry has revisions. They only delete a key that
// is never written, so the other clients' checks run beside wide groups and a floor of revisions.
#pragma once

#include <cstdint>
#include <string>

#include "base/random.h"
#include "simulation/database_context.h"

namespace firn::simulation {

class WideCommitter {
 public:
  // Must outlive the cluster's nodes.
  WideCommitter(DatabaseContext& context, std::uint64_t seed);

  // With `is_ending`, starts no new work.
  void Step(bool is_ending);
  bool is_idle() const { return !is_waiting_; }

 private:
  DatabaseContext& context_;
  Random random_;
  std::string commit_;
  int commits_left_ = 2;
  bool is_waiting_ = false;
};

}  // namespace firn::simulation
