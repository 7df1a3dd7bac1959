// SPDX-License-Identifier: Apache-2.0
//
// What every kind of engine has, and what reads, copies and checks of a database work on.
// Thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "base/fork.h"
#include "db/directory/file_jobs.h"
#include "db/tree/background_error.h"
#include "db/tree/engine_setup.h"
#include "db/tree/memory_budget.h"
#include "db/tree/snapshot_list.h"
#include "db/tree/tree.h"
#include "db/tree/view.h"
#include "firn/result.h"

namespace firn {

struct EngineState {
  struct Start {
    EngineSetup setup;
    std::unique_ptr<MemoryBudget> memory;
    Tree::Start tree;
  };
  using AfterInstall = std::function<void(const TreeChange& change)>;

  EngineState(Start start, AfterInstall after_install)
      : setup(std::move(start.setup)),
        memory(std::move(start.memory)),
        tree(setup,
             {.background_error = background_error,
              .snapshots = snapshots,
              .after_install = std::move(after_install)},
             std::move(start.tree)) {}

  bool IsOpen() const { return is_open.load(std::memory_order_relaxed) && !mark.is_inherited(); }
  Result<void> CheckOpen() const { return IsOpen() ? Result<void>() : ClosedError(); }
  [[gnu::cold, gnu::noinline]] Error ClosedError() const {
    return mark.is_inherited() ? BelongsToParent()
                               : Error{ErrorCode::kClosed, "the database is closed"};
  }

  std::shared_ptr<const View> view() const { return tree.view().Get(); }
  FileJobLimits file_job_limits() const {
    return {.scheduler = setup.scheduler(),
            .memory_budget_bytes = memory->budget(),
            .leaves_threads = !setup.options.read_only};
  }

  const ProcessMark mark;
  std::atomic<bool> is_open{false};
  const EngineSetup setup;
  const std::unique_ptr<MemoryBudget> memory;
  BackgroundError background_error{*setup.housekeeping};
  SnapshotList snapshots{*setup.housekeeping};
  Tree tree;
};

}  // namespace firn
