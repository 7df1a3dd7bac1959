// SPDX-License-Identifier: Apache-2.0
//
// Marks the test that exceeds a limit. tests/tidy requires one for each.
#pragma once

#include <gtest/gtest.h>

#include "limits/limit.h"

namespace firn {

// Fails the test unless the limit is reached during this object's lifetime.
class ExpectedLimit {
 public:
  explicit ExpectedLimit(Limit limit) : limit_(limit), before_(CountOfLimit(limit)) {}
  ~ExpectedLimit() { EXPECT_TRUE(is_reached()) << before_.name << " was not reached"; }
  ExpectedLimit(const ExpectedLimit&) = delete;
  ExpectedLimit& operator=(const ExpectedLimit&) = delete;

  bool is_reached() const { return CountOfLimit(limit_).times_reached > before_.times_reached; }

 private:
  const Limit limit_;
  const LimitCount before_;
};

}  // namespace firn
