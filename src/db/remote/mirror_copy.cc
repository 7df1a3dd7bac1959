// SPDX-License-Identifier: Apache-2.0
#include "db/remote/mirror_copy.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/check.h"

namespace firn::remote {
namespace {

using std::chrono::milliseconds;

Error OtherHistory() {
  return {ErrorCode::kNotFound, "the cluster has another history, as after a restore"};
}

// Expired keys return then, without a change (I-R47).
Error EarlierTime() { return {ErrorCode::kNotFound, "the cluster's time has gone back"}; }

// The limit leaves room for sums.
milliseconds ClockReading(std::uint64_t time_ms) {
  return milliseconds(std::min<std::uint64_t>(time_ms, INT64_MAX / 4));
}

// The member read its clock between the start of the call and now, and rounded down.
Confirmation ConfirmationOf(const CallStart& start, const ReadResponse& response,
                            std::chrono::nanoseconds now) {
  return {.asked_at = start.time,
          .settled_doubts = start.doubts,
          .clock_offset_min =
              ClockReading(response.clock_min_ms) - std::chrono::ceil<milliseconds>(now),
          .clock_offset_max = ClockReading(response.clock_max_ms) + milliseconds(1) -
                              std::chrono::floor<milliseconds>(start.time)};
}

}  // namespace

MirrorCopy::MirrorCopy(std::shared_ptr<MirrorStore> store, const ReadPoint& point,
                       std::uint64_t number)
    : store_(std::move(store)),
      number_(number),
      point_(point),
      received_(point.revision),
      changed_at_(point.revision) {}

Result<void> MirrorCopy::Apply(const ChangePage& page) {
  if (page.cluster_id != point_.cluster_id) {
    return OtherHistory();
  }
  for (const ChangeRecord& change : page.changes) {
    if (change.drops_keyspace) {
      return Error{ErrorCode::kNotFound, "the keyspace was dropped"};
    }
    if (change.revision <= received_) {
      continue;
    }
    if (change.time_ms < point_.time_ms) {
      return EarlierTime();
    }
    AddChange(change);
  }
  if (received_ == point_.revision) {
    received_ = point_.revision = std::max(point_.revision, page.revision);
  }
  return {};
}

void MirrorCopy::AddChange(const ChangeRecord& change) {
  for (auto last = published_.rbegin(); last != published_.rend() && last->end == UINT64_MAX;
       ++last) {
    last->end = change.revision;
  }
  store_->Add(change.mutation, change.time_ms);
  received_ = change.revision;
  if (change.ends_commit) {
    store_->EndCommit();
    point_.revision = changed_at_ = change.revision;
    point_.time_ms = change.time_ms;
  }
}

// An answer without changes, or with only some, counts once the feed has brought the others.
Result<void> MirrorCopy::TakeAnswer(const CallStart& start, const ReadResponse& response,
                                    std::chrono::nanoseconds now) {
  constexpr std::size_t kUnreachedMax = 16;
  if (response.point.cluster_id != point_.cluster_id ||
      response.point.revision < start.position.revision) {
    return OtherHistory();
  }
  if (response.point.time_ms < start.cluster_time_ms) {
    return EarlierTime();
  }
  if (response.changes && store_->has_room()) {
    FIRN_TRY(Apply(*response.changes));
  }
  if (unreached_.size() == kUnreachedMax) {
    unreached_.pop_back();
  }
  unreached_.push_back({response.point, ConfirmationOf(start, response, now)});
  return {};
}

// The lower bound of the clock goes back only if it has proved wrong, so that a key which a scan
// has found expired does not return.
void MirrorCopy::Confirm(const Answer& answer) {
  point_.time_ms = std::max(point_.time_ms, answer.point.time_ms);
  Confirmation next = answer.confirmation;
  const std::uint64_t settled = std::max(next.settled_doubts, confirmed_.settled_doubts);
  if (next.asked_at >= confirmed_.asked_at) {
    next.clock_offset_min = std::max(next.clock_offset_min,
                                     std::min(confirmed_.clock_offset_min, next.clock_offset_max));
    confirmed_ = next;
  }
  confirmed_.settled_doubts = settled;
}

// Responses and pushes travel apart, so the feed may pass a snapshot's revision before the caller
// learns it. A few earlier states are kept for that.
Result<SharedMirrorState> MirrorCopy::Publish() {
  constexpr std::size_t kStatesMax = 32;
  const auto is_reached = [this](const Answer& answer) {
    return answer.point.revision <= point_.revision;
  };
  for (const Answer& answer : unreached_) {
    if (is_reached(answer)) {
      Confirm(answer);
    }
  }
  std::erase_if(unreached_, is_reached);
  FIRN_TRY_ASSIGN(std::shared_ptr<const MirrorRows> rows, store_->Publish(point_.time_ms));
  const auto state = std::make_shared<const MirrorState>(MirrorState{
      .rows = std::move(rows), .copy = number_, .point = point_, .confirmed = confirmed_});
  if (!published_.empty() && published_.back().state->rows == state->rows) {
    published_.back().state = state;
    return state;
  }
  if (published_.size() == kStatesMax) {
    published_.pop_front();
  }
  published_.push_back({.state = state, .first = changed_at_});
  return state;
}

SharedMirrorState MirrorCopy::FindState(const ReadPoint& point) const {
  if (point.cluster_id != point_.cluster_id || point.revision > point_.revision) {
    return nullptr;
  }
  const auto fits = [&point](const Published& each) {
    return each.first <= point.revision && point.revision < each.end &&
           each.state->point.time_ms <= point.time_ms;
  };
  const auto found = std::find_if(published_.rbegin(), published_.rend(), fits);
  return found != published_.rend() ? found->state : nullptr;
}

void MirrorCopy::ForgetOldStates() {
  while (published_.size() > 1) {
    published_.pop_front();
  }
}

}  // namespace firn::remote
