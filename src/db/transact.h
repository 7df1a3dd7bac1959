// SPDX-License-Identifier: Apache-2.0
//
// Tells Database::Transact about fibers, such as Python's greenlets. It cannot hold back the fibers
// of its own thread, because one that waited would block the body too. So it must know that their
// writes are not those of the body.
#pragma once

namespace firn {

// Call before Transact, and before each write of this thread until that returns. `fiber` must
// differ between fibers that are alive.
void NoteRunningFiber(const void* fiber);

}  // namespace firn
