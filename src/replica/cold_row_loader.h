// SPDX-License-Identifier: Apache-2.0
//
// Fetches rows from the archive into this member's caches. Rows in memory or on the disk never
// queue behind those that wait for the object store.
//
// Runs on the driver's thread, and reads on lanes of its own.
#pragma once

#include <atomic>
#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/mutex.h"
#include "db/engine.h"
#include "env/owned_lane.h"
#include "replica/node/driver_context.h"
#include "replica/state/needed_rows.h"

namespace firn {

class ColdRowLoader {
 public:
  struct Ticket {
    NodeId leader;
    std::uint64_t id = 0;

    friend auto operator<=>(const Ticket&, const Ticket&) = default;
  };
  struct Loaded {
    Ticket ticket;
    bool is_loaded = false;  // Also after an error of the disk, which applying reports.
  };

  explicit ColdRowLoader(const DriverContext& context);
  ~ColdRowLoader() { is_stopping_ = true; }

  // Ignores a ticket that is still loading. Wakes the driver once the result can be taken.
  void Load(const Ticket& ticket, NeededRows rows, const std::shared_ptr<Engine>& engine);
  std::vector<Loaded> Take() FIRN_EXCLUDES(mutex_);

 private:
  void Finish(const Ticket& ticket, bool is_loaded) FIRN_EXCLUDES(mutex_);

  const DriverContext& context_;
  std::set<Ticket> loading_;
  std::atomic<bool> is_stopping_{false};
  Mutex mutex_;
  std::vector<Loaded> loaded_ FIRN_GUARDED_BY(mutex_);
  // Only with an archive. The second submits to the first.
  std::optional<OwnedLane> store_lane_;
  std::optional<OwnedLane> disk_lane_;
};

}  // namespace firn
