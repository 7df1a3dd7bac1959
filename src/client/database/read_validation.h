// SPDX-License-Identifier: Apache-2.0
//
// Checks what remote::ReadResponse promises to iterators and transactions.
#pragma once

#include <span>

#include "db/remote/connection.h"

namespace firn::client {

// Returns null if the results are a possible response to the request.
const char* FindReadProblem(const remote::ReadRequest& request,
                            std::span<const remote::QueryResult> results, bool opens_snapshot);

}  // namespace firn::client
