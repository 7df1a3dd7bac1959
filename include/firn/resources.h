// SPDX-License-Identifier: Apache-2.0
//
// Memory and threads shared by several databases in one process:
//
//   const auto resources = firn::Resources::Make(std::size_t{1} << 30);
//   firn::Database::Open("tenant1", {.resources = resources});
//   firn::Database::Open("tenant2", {.resources = resources});
#pragma once

#include <cstddef>
#include <memory>

#include "firn/language.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
class SharedResources;
}  // namespace internal

// Thread-safe. Each database that uses it keeps it alive. In a forked child it stands for a
// separate budget and separate threads, with the same limits.
class Resources {
 public:
  // The budget covers all the databases together, and the active ones get most of it. Their own
  // Options::memory_budget_bytes is ignored.
  static std::shared_ptr<Resources> Make(std::size_t memory_budget_bytes);
  // As above, with a limit on the threads of all the databases together. It replaces their own
  // Options::background_threads and has the same range, which Database::Open checks. A thread that
  // a slow disk holds in a sync is replaced until it returns, so that the other databases still
  // sync. Their archives share a second pool, which grows only while requests wait for a store.
  static std::shared_ptr<Resources> Make(std::size_t memory_budget_bytes,
                                         unsigned background_threads);
  ~Resources();

  internal::SharedResources& shared() const { return *shared_; }

 private:
  explicit Resources(std::unique_ptr<internal::SharedResources> shared);

  std::unique_ptr<internal::SharedResources> shared_;
};

}  // namespace firn
#pragma GCC visibility pop
