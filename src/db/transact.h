// SPDX-License-Identifier: Apache-2.0
//
// Tells Database::Transact about fibers, such as Python's greenlets. It cannot hold back the fibers
// of its own thread, because one that waited would block the body too. So it must know that their
// writes are not those of the body.
#pragma once

#include <functional>

#include "firn/database.h"

namespace firn {

// Call before Transact, and before each write of this thread until that returns. `fiber` must
// differ between fibers that are alive.
void NoteRunningFiber(const void* fiber);

// Like Database::Transact, but an exception of `body` is an interrupt: it ends the call at once,
// even if the body has read from a mirror.
Result<void> TransactUntilThrown(const Database& database,
                                 const std::function<Result<void>(Transaction&)>& body,
                                 const WriteOptions& options);

}  // namespace firn
