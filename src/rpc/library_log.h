// SPDX-License-Identifier: Apache-2.0
//
// What protobuf, gRPC and Abseil would write to stderr.
#pragma once

#include <string_view>

namespace firn::rpc {

// Writes one of gRPC's messages to the server log, unless it repeats the last one. Thread-safe.
void LogGrpcMessage(std::string_view text, bool is_error);

// Drops protobuf's messages for the rest of the process: it logs each string that is not UTF-8, so
// any client could flood the log. Where protobuf logs through Abseil, the other messages that
// Abseil gets are gRPC's, and go to the server log. Thread-safe and idempotent.
void CaptureLibraryLog();

}  // namespace firn::rpc
