// SPDX-License-Identifier: Apache-2.0
//
// The protocol uses Maelstrom's error codes, and ReplyCodeOf maps engine errors to them. Codes
// below 20 other than 13 guarantee that the request was not applied.
#pragma once

#include "firn/result.h"

namespace firn::node {

enum class ReplyCode {
  kNotSupported = 10,            // Unknown message type or unsupported file feature.
  kTemporarilyUnavailable = 11,  // Not initialised, out of space or read-only. Retry later.
  kMalformed = 12,               // The message can never succeed.
  kCrash = 13,                   // Corruption or I/O error. The outcome is unknown.
  kDoesNotExist = 20,            // No such table or log entry.
  kAlreadyExists = 21,
};

ReplyCode ReplyCodeOf(ErrorCode code);

}  // namespace firn::node
