// SPDX-License-Identifier: Apache-2.0
//
// What a firn::ChangeStream refers to, in a directory or on a cluster.
#pragma once

#include <optional>

#include "firn/change_stream.h"

namespace firn::internal {

class ChangeReader {
 public:
  virtual ~ChangeReader() = default;
  virtual Result<std::optional<Change>> Next() = 0;
};

}  // namespace firn::internal
