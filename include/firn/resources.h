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

// A memory budget and background threads that several databases share, through Options::resources.
// Thread-safe. Each database that uses the object keeps it alive. In a forked child it stands for a
// separate budget and separate threads, with the same limits.
//
// Archives can exceed a very small budget, so allow about 1 MiB for each busy archive. Writes that
// wait for their upload take a sixteenth of the budget (128 KiB to 16 MiB), and the rest go to the
// disk. If the disk does not accept them, they take up to 16 MiB of memory, whatever the budget.
class Resources {
 public:
  // Creates resources whose budget covers all the databases together. The active databases get most
  // of it, and each database's own Options::memory_budget_bytes is ignored.
  static std::shared_ptr<Resources> Make(std::size_t memory_budget_bytes);
  // Creates resources with a memory budget and a limit on the threads of all the databases
  // together. The limit replaces their own Options::background_threads and has the same range,
  // which Database::Open checks. A thread that a slow disk holds in a sync is replaced until it
  // returns, so that the other databases still sync. Their archives share a second pool, which
  // grows only while requests wait for a store.
  static std::shared_ptr<Resources> Make(std::size_t memory_budget_bytes,
                                         unsigned background_threads);

  ~Resources();

  // For internal use.
  internal::SharedResources& shared() const { return *shared_; }

 private:
  explicit Resources(std::unique_ptr<internal::SharedResources> shared);

  std::unique_ptr<internal::SharedResources> shared_;
};

}  // namespace firn
#pragma GCC visibility pop
