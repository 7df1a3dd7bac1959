// SPDX-License-Identifier: Apache-2.0
//
// Inserts the operations of a batch into a memtable.
#pragma once

#include "db/tree/engine_setup.h"
#include "db/tree/view.h"
#include "memtable/insertion_queue.h"
#include "wal/operations.h"

namespace firn {

struct InsertContext {
  const EngineSetup& setup;  // For the time of operands that have none.
  // Where the base value of a hot counter is read from. Null during replay and in transactions.
  const CurrentView* view = nullptr;
};

// Inserts the operation now or when the queue is drained; its bytes must stay valid until then.
// Applies an operand immediately if the memtable has the value and it is small, so that reading a
// counter takes one entry however often it was incremented.
void InsertOperation(const BatchOperation& operation, SequenceNumber sequence,
                     InsertionQueue& queue, const InsertContext& context);

}  // namespace firn
