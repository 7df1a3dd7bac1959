// SPDX-License-Identifier: Apache-2.0
#include "db/async/hold_requests.h"

#include <utility>

namespace firn::async {

HoldRequests::Place::Place(std::shared_ptr<HoldRequests> queue, const void* database,
                           const KeySet& keys)
    : queue_(std::move(queue)), key_(database, keys.FirstKey()) {
  ++queue_->lines_[key_].places;
}

HoldRequests::Place::~Place() {
  if (const auto line = queue_->lines_.find(key_); --line->second.places == 0) {
    queue_->lines_.erase(line);
  }
}

Task<void> HoldRequests::Place::AwaitTurn() {
  const std::uint64_t outages = queue_->outages_;
  FIRN_CO_TRY_ASSIGN(key_turn_, co_await queue_->lines_[key_].turns->Take());
  if (queue_->outages_ == outages) {
    FIRN_CO_TRY_ASSIGN(any_turn_, co_await queue_->all_->Take());
  }
  if (queue_->outages_ != outages) {
    key_turn_ = {};
    any_turn_ = {};
  }
  co_return {};
}

}  // namespace firn::async
