// SPDX-License-Identifier: Apache-2.0
//
// What protobuf would write to stderr.
#pragma once

namespace firn::rpc {

// Drops protobuf's messages for the rest of the process: it logs each string that is not UTF-8, so
// any client could flood the log. Thread-safe and idempotent.
void CaptureLibraryLog();

}  // namespace firn::rpc
