// SPDX-License-Identifier: Apache-2.0
//
// Adds the likely cause to the error of a failed attempt.
#pragma once

#include "client/calls/transport.h"

namespace firn::client::http2 {

void AddAdvice(Attempt& attempt);

}  // namespace firn::client::http2
