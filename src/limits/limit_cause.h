// SPDX-License-Identifier: Apache-2.0
//
// What a client of firn.v1 is told at each limit.
#pragma once

#include "base/rpc_cause.h"
#include "limits/limit.h"

namespace firn {

// Returns kUnspecified if no call of firn.v1 fails at this limit.
rpc::Cause CauseOf(Limit limit);

}  // namespace firn
