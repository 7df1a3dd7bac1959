// SPDX-License-Identifier: Apache-2.0
//
// Checks the code and the message of a store's error.
#pragma once

#include <gtest/gtest.h>

#include <string_view>

#include "firn/result.h"

namespace firn {

template <typename T>
testing::AssertionResult FailsWith(const Result<T>& result, ErrorCode code, std::string_view text) {
  if (result) {
    return testing::AssertionFailure() << "it succeeds";
  }
  const Error& error = result.error();
  return testing::AssertionResult(error.code == code && error.context.find(text) != text.npos)
         << error.Describe();
}

}  // namespace firn
