// SPDX-License-Identifier: Apache-2.0
//
// Tracks all descriptors that Firn opens, to guarantee that:
//   - None is 0, 1 or 2, even if the application closed those. Otherwise printed output could end
//     up in a database file.
//   - A forked child closes them all immediately. Otherwise it would keep the database locked and
//     deleted files allocated after its parent exits.
// Thread-safe. A fork waits for calls in flight.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <functional>

namespace firn::posix {

// Runs `open` and registers the result. Both return an O_CLOEXEC descriptor, or -1 with errno set.
int OpenInTable(const std::function<int()>& open);

// Unregisters `number`, if registered, and runs `close`. Passes on its result and errno.
int CloseInTable(int number, const std::function<int()>& close);

std::size_t OpenDescriptorCount();

// Records that the system refused a descriptor, and that closing idle files did not help.
void NoteRefusedDescriptor();
// Whether that happened in the last ten seconds, which outlasts the delay between two retries of
// failed work. The limit is per process, so the answer applies to all its databases.
bool LacksDescriptors();

// Runs `call` with forks blocked, for resources that take several steps to make non-inheritable.
void WithForksBlocked(const std::function<void()>& call);

}  // namespace firn::posix
