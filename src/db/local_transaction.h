// SPDX-License-Identifier: Apache-2.0
//
// A transaction on an engine.
#pragma once

#include <memory>

#include "db/database_handle.h"
#include "db/write/open_transaction.h"

namespace firn {

std::unique_ptr<internal::OpenTransaction> BeginLocalTransaction(
    const internal::DatabaseHandle& database);

}  // namespace firn
