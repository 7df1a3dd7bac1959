// SPDX-License-Identifier: Apache-2.0
#include "db/async/hold_requests.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace firn::async {

HoldRequests::Place::Place(std::shared_ptr<HoldRequests> queue, const void* database, KeySet keys)
    : queue_(std::move(queue)),
      database_(database),
      keys_(std::move(keys)),
      position_(queue_->places_.insert(queue_->places_.end(), this)) {}

// It waits for the last one first, so that each request in a queue wakes only its successor.
const HoldRequests::Place* HoldRequests::Place::FindEarlier() const {
  const auto earlier = std::find_if(
      std::make_reverse_iterator(position_), queue_->places_.rend(), [this](const Place* other) {
        return other->database_ == database_ && !other->end_->is_outage &&
               keys_.Overlaps(other->keys_);
      });
  return earlier != queue_->places_.rend() ? *earlier : nullptr;
}

Task<void> HoldRequests::Place::AwaitTurn() {
  FIRN_CO_TRY_ASSIGN(own_turn_, co_await end_->turns->Take());
  while (const Place* const earlier = FindEarlier()) {
    const std::shared_ptr<End> end = earlier->end_;
    FIRN_CO_TRY(co_await end->turns->Take());
    if (end->is_outage) {
      NoteOutage();
      own_turn_ = {};
      break;
    }
  }
  co_return {};
}

}  // namespace firn::async
