// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "firn/write_batch.h"
#include "wal/operations.h"

namespace firn {

// The operation as users see it, for nobody in particular.
BatchEntry EntryOf(const BatchOperation& operation);

}  // namespace firn
