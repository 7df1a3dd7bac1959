// SPDX-License-Identifier: Apache-2.0
//
// Checks text before it becomes gRPC metadata. A server resets a call with an invalid name or
// value.
#pragma once

#include <string>
#include <string_view>

#include "firn/result.h"

namespace firn::client {

// Returns kInvalidArgument unless gRPC accepts the pair. The error never quotes the value.
Result<void> CheckMetadata(std::string_view name, std::string_view value);

// Returns an auth token without the byte order mark and surrounding whitespace that it was saved
// with. Fails with kInvalidArgument if the rest cannot be sent.
Result<std::string> ReadToken(std::string_view saved);

}  // namespace firn::client
