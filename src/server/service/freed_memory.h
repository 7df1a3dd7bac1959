// SPDX-License-Identifier: Apache-2.0
//
// Returns the memory of dropped responses to the kernel. The allocator keeps it for ten seconds,
// and only for the thread that built them, so each worker would hold a response outside the budget.
#pragma once

#include "rpc/response_account.h"

namespace firn::server {

// Call after dropping the response that `reservation` covers. Fresh pages are slower, so this acts
// only while memory is short, or for a response that takes much of the budget. An event loop
// must not block (I-S3), so it leaves the work to the next worker that calls. Thread-safe.
void ReturnFreedMemory(const rpc::ResponseCharge& reservation);

}  // namespace firn::server
