// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/clock.h"
#include "db/view.h"
#include "memtable/memtable.h"
#include "wal/operations.h"

namespace firn {

struct InsertContext {
  const Clock& clock;
  // Where the base value of a hot counter is read from. Null during replay and in transactions.
  const CurrentView* view = nullptr;
};

// Puts an operation into the memtable of the queue, now or when that is drained: until then its
// bytes must hold. What an operand changes is changed at once where the memtable has it and it is
// small, so that a counter is one entry however often it was added to.
void InsertOperation(const BatchOperation& operation, SequenceNumber sequence,
                     InsertionQueue& queue, const InsertContext& context);

}  // namespace firn
