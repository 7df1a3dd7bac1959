// SPDX-License-Identifier: Apache-2.0
//
// The error for a feature that only a directory has.
#pragma once

#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::remote {

inline Error Unsupported(std::string_view feature, std::string_view advice) {
  return {ErrorCode::kUnsupported,
          std::string(feature).append(" is not supported on a cluster: ").append(advice)};
}

}  // namespace firn::remote
