// SPDX-License-Identifier: Apache-2.0
#include "db/async/hold_requests.h"

#include <utility>

namespace firn::async {

HoldRequests::Place::Place(std::shared_ptr<HoldRequests> queue, const void* database,
                           const KeySet& keys)
    : queue_(std::move(queue)),
      database_(database),
      own_(queue_->databases_[database]),
      key_(keys.FirstKey()) {
  ++own_.lines[key_].places;
}

HoldRequests::Place::~Place() {
  if (const auto line = own_.lines.find(key_); --line->second.places == 0) {
    own_.lines.erase(line);
  }
  if (own_.lines.empty()) {
    queue_->databases_.erase(database_);
  }
}

Task<void> HoldRequests::Place::AwaitTurn() {
  const std::uint64_t outages = own_.outages;
  FIRN_CO_TRY_ASSIGN(key_turn_, co_await own_.lines[key_].turns->Take());
  if (own_.outages == outages) {
    FIRN_CO_TRY_ASSIGN(any_turn_, co_await own_.all->Take());
  }
  if (own_.outages != outages) {
    key_turn_ = {};
    any_turn_ = {};
  }
  co_return {};
}

}  // namespace firn::async
