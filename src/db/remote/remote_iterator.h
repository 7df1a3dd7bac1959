// SPDX-License-Identifier: Apache-2.0
//
// Iterators over a cluster. Each move is a search from a cut for the nearest key that is stored, or
// that the transaction has written. So a change of direction is no special case, and the searched
// ranges are exactly what the transaction has visited.
#pragma once

#include <memory>

#include "db/read/iterator_handle.h"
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

class PagedIterator : public internal::RemoteIterator {
 public:
  // Fixes the state of a view for a single job. A failure stays, unless the call was cancelled.
  virtual Task<void> ReadFirstPage(bool is_forward) = 0;
  // From now on, no move blocks. After one that lacks a page, await FinishMove, or seek.
  virtual void LeavePagesToCaller() = 0;
  virtual bool lacks_page() const = 0;
  // If it fails, the page is still lacking.
  virtual Task<void> FinishMove() = 0;
};

// Does not block. If `view` is an error, the iterator is empty and reports it.
std::unique_ptr<PagedIterator> NewPagedIterator(
    const Result<std::shared_ptr<ReadView>>& view, const Keyspaces::Reference& keyspace,
    const ScanOptions& options, std::shared_ptr<KeyspaceInTransaction> transaction = nullptr);

// Without a snapshot, this reads the first page, because an iterator shows the state at its
// creation.
Iterator NewRemoteIterator(const std::shared_ptr<RemoteDatabase>& database,
                           const Keyspaces::Reference& keyspace, const ScanOptions& options);

}  // namespace firn::remote
