// SPDX-License-Identifier: Apache-2.0
//
// The reply to a command that waits behind a hold (docs/internals/protocol/peer.md, "Holds").
// Unlike other overload, it lets a client wait beyond its deadline.
#pragma once

#include "replica/types/requests.h"

namespace firn {

inline CommandReply HeldReply() {
  return {.status = CommandStatus::kOverloaded, .outcome = {.details = "held"}};
}

}  // namespace firn
