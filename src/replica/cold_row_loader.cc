// SPDX-License-Identifier: Apache-2.0
#include "replica/cold_row_loader.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "db/version/local_read_scope.h"
#include "firn/result.h"
#include "limits/limit.h"

namespace firn {
namespace {

constexpr std::size_t kRowLoadsMax = 50'000;

bool AreInMemory(const NeededRows& rows, const Engine& engine) {
  const auto are_cached = [&engine](const std::vector<std::string>& names, ReadMode mode) {
    return std::ranges::all_of(names, [&](const std::string& name) {
      const auto row = engine.GetInMemory(name, nullptr, mode);
      return row && row->has_value();
    });
  };
  return !rows.has_scans() && are_cached(rows.names, ReadMode::kValues) &&
         are_cached(rows.probed_names, ReadMode::kKeysOnly);
}

bool AreLocal(const NeededRows& rows, const Engine& engine) {
  const LocalReadScope local;
  return rows.Load(engine) || !local.has_given_up();
}

}  // namespace

ColdRowLoader::ColdRowLoader(const DriverContext& context) : context_(context) {
  if (context.node.archive != nullptr) {
    store_lane_.emplace(
        context.scheduler,
        LaneOptions{.name = "firn-cold-rows", .threads = 64, .starts_on_demand = true});
    disk_lane_.emplace(
        context.scheduler,
        LaneOptions{.name = "firn-local-rows", .threads = 4, .starts_on_demand = true});
  }
}

void ColdRowLoader::Load(const Ticket& ticket, NeededRows rows,
                         const std::shared_ptr<Engine>& engine) {
  if (!loading_.insert(ticket).second) {
    return;
  }
  if (!disk_lane_ || AreInMemory(rows, *engine)) {
    return Finish(ticket, true);
  }
  if (loading_.size() > kRowLoadsMax) {
    NoteLimitReached(Limit::kColdRowLoads);
    return Finish(ticket, false);
  }
  disk_lane_->Submit(
      [this, ticket, engine, needed = std::make_shared<NeededRows>(std::move(rows))] {
        if (is_stopping_ || AreLocal(*needed, *engine)) {
          return Finish(ticket, true);
        }
        store_lane_->Submit([this, ticket, engine, needed] {
          const Result<void> loaded = is_stopping_ ? Result<void>() : needed->Load(*engine);
          Finish(ticket, loaded || loaded.error().code != ErrorCode::kUnavailable);
        });
      });
}

void ColdRowLoader::Finish(const Ticket& ticket, bool is_loaded) {
  {
    MutexLock lock(mutex_);
    loaded_.push_back({ticket, is_loaded});
  }
  context_.host.Wake();
}

std::vector<ColdRowLoader::Loaded> ColdRowLoader::Take() {
  if (loading_.empty()) {
    return {};
  }
  MutexLock lock(mutex_);
  for (const Loaded& loaded : loaded_) {
    loading_.erase(loaded.ticket);
  }
  return std::exchange(loaded_, {});
}

}  // namespace firn
