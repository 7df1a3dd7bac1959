// SPDX-License-Identifier: Apache-2.0
//
// Stores that a state snapshot has replaced, or that were fetched and are not wanted. Readers may
// still be in one: its files go when the last of them has let go of it. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "db/engine.h"
#include "env/scheduler.h"
#include "firn/result.h"
#include "replica/lane_task.h"

namespace firn {

class RetiredStores {
 public:
  // `remove` deletes the files of the store with that number.
  RetiredStores(Scheduler& scheduler, std::function<void()> wake,
                std::function<void(std::uint64_t)> remove)
      : remove_(std::move(remove)), closing_(scheduler, std::move(wake)) {}

  void Add(std::uint64_t number, const std::shared_ptr<Engine>& engine) {
    stores_.push_back({.number = number, .engine = engine});
    to_close_.push_back(engine);
  }

  // Closes and removes what can be by now. Closing waits for compactions, so a lane does it.
  void Turn() {
    static_cast<void>(closing_.Take());
    if (!to_close_.empty() && !closing_.is_under_way()) {
      closing_.Start(Lane::kTransfer, [engine = std::move(to_close_.back())]() mutable {
        const Result<void> closed = engine->Close();
        engine.reset();
        return closed;
      });
      to_close_.pop_back();
    }
    std::erase_if(stores_, [this](const Store& store) {
      if (!store.engine.expired()) {
        return false;
      }
      remove_(store.number);
      return true;
    });
  }

 private:
  struct Store {
    std::uint64_t number = 0;
    std::weak_ptr<Engine> engine;
  };

  const std::function<void(std::uint64_t)> remove_;
  std::vector<Store> stores_;
  std::vector<std::shared_ptr<Engine>> to_close_;
  LaneTask<Result<void>> closing_;
};

}  // namespace firn
