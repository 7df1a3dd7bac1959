// SPDX-License-Identifier: Apache-2.0
//
// The numbers of all descriptors that were opened here. For two reasons:
//   - None is 0, 1 or 2, whatever the program has closed: what anybody prints would go into a file
//     of a database.
//   - A forked child closes them all at once. It has no use for them, and would keep a database
//     locked and the space of deleted files taken after its parent has ended.
// Thread-safe. A fork waits for calls that are under way.
#pragma once

#include <cstddef>
#include <functional>

namespace firn::posix {

// Runs `open`, which returns a new descriptor with O_CLOEXEC, or -1 with errno. So does this.
int OpenInTable(const std::function<int()>& open);

// Runs `close`, which closes `number`, from the table or not, and returns what it does, with errno.
int CloseInTable(int number, const std::function<int()>& close);

std::size_t OpenDescriptorCount();

// Runs `call` while no child is being forked: for what takes several steps until a child does not
// inherit it.
void BetweenForks(const std::function<void()>& call);

}  // namespace firn::posix
