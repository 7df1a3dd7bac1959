// SPDX-License-Identifier: Apache-2.0
//
// Iterators over a cluster. Each move is a search from a cut for the nearest key that is stored, or
// that the transaction has written. So a change of direction is no special case, and the searched
// ranges are exactly what the transaction has visited.
#pragma once

#include <memory>

#include "db/remote/own_writes.h"
#include "db/remote/read_checks.h"
#include "db/remote/read_view.h"
#include "firn/iterator.h"

namespace firn::remote {

// A transaction shares this with its iterators, which may outlive it.
struct KeyspaceInTransaction {
  Keyspaces::Reference keyspace;
  OwnWrites writes{};
  ReadChecks checks{};
};

// If `view` is an error, the iterator is empty and reports it. Outside a transaction or a snapshot,
// this reads the first page, because an iterator shows the state at its creation.
Iterator NewRemoteIterator(const Result<std::shared_ptr<ReadView>>& view,
                           const Keyspaces::Reference& keyspace, const ScanOptions& options,
                           std::shared_ptr<KeyspaceInTransaction> transaction = nullptr);

}  // namespace firn::remote
