// SPDX-License-Identifier: Apache-2.0
#include "db/remote/mirror_view.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "db/remote/spans.h"

namespace firn::remote {
namespace {

using LocalRead = std::optional<ReadResponse>;

bool ReadsAnyOf(const ReadRequest& request, const KeySet& keys) {
  return std::ranges::any_of(request.queries, [&keys](const Query& query) {
    return query.span.is_key ? keys.Contains(query.span.lower)
                             : !keys.RangesIn(BoundsOfSpan(query.span)).empty();
  });
}

}  // namespace

bool MirrorView::Covers(const ReadRequest& request) const {
  return !request.queries.empty() &&
         std::ranges::all_of(request.queries, [this](const Query& query) {
           return query.content != Query::Content::kEstimate && mirror_.keys().Covers(query.span);
         });
}

bool MirrorView::MayServe(const ReadRequest& request) const {
  const MutexLock lock(mutex_);
  const SharedMirrorState state = loan_ != nullptr ? loan_->state() : state_;
  return state != nullptr && Covers(request) && mirror_.IsConfirmed(state->copy);
}

// The reads of a snapshot may run side by side, so they do not hold the mutex.
Result<LocalRead> MirrorView::Read(const ReadRequest& request) {
  SharedMirrorState state;
  ExpiryRule rule;
  {
    const MutexLock lock(mutex_);
    if (source_ != Source::kCluster) {
      return source_ == Source::kLatest ? ReadLatest(request) : ReadTentatively(request);
    }
    state = loan_ != nullptr ? loan_->state() : nullptr;
    rule = rule_;
  }
  if (state == nullptr || !Covers(request) || !mirror_.IsConfirmed(state->copy)) {
    return LocalRead();
  }
  return ReadFromRows(*state->rows, request, rule, nullptr);
}

// No member keeps this state, so later pages cannot ask about an expiry. They go by the cluster's
// clock when the state was confirmed. A key that is due after that may have been renewed.
Result<LocalRead> MirrorView::ReadLatest(const ReadRequest& request) {
  if (loan_ != nullptr) {
    FIRN_CHECK(Covers(request));
    if (const Result<void> copy = mirror_.CheckCopy();
        !copy && copy.error().code == ErrorCode::kInvalidArgument) {
      return copy.error();  // The user has lost the access.
    }
    return ReadFromRows(*loan_->state()->rows, request, rule_, nullptr);
  }
  source_ = Source::kCluster;
  SharedMirrorState state =
      Covers(request) && !request.queries.front().span.is_key ? mirror_.LatestState() : nullptr;
  if (state == nullptr) {
    return LocalRead();
  }
  const std::chrono::nanoseconds now = mirror_.clock().Now();
  const ExpiryRule first{.doubted_up_to_ms = state->ClockMax(now)};
  FIRN_TRY_ASSIGN(LocalRead response, ReadFromRows(*state->rows, request, first, nullptr));
  if (response) {
    source_ = Source::kLatest;
    rule_ = {.hidden_up_to_ms = state->ClockMin(state->confirmed.asked_at)};
    loan_ = mirror_.loans().Lend(std::move(state), MirrorLoan::Terms::kUntilReturned);
  }
  return response;
}

Result<LocalRead> MirrorView::ReadTentatively(const ReadRequest& request) {
  if (!Covers(request)) {
    return LocalRead();
  }
  SharedMirrorState state = state_;
  if (state == nullptr) {
    unseen_ = {};
    state = mirror_.TentativeState(unseen_);
    rule_ = {.doubted_up_to_ms = state != nullptr ? state->ClockMax(mirror_.clock().Now()) : 0};
  }
  if (state == nullptr || !mirror_.IsConfirmed(state->copy) || ReadsAnyOf(request, unseen_)) {
    return LocalRead();
  }
  FIRN_TRY_ASSIGN(LocalRead response, ReadFromRows(*state->rows, request, rule_, &served_));
  if (response) {
    state_ = std::move(state);
  }
  return response;
}

bool MirrorView::AreReadsSameIn(const SharedMirrorState& later, std::uint64_t clock_max_ms) const {
  if (later == nullptr || later->copy != state_->copy || clock_max_ms == 0) {
    return false;
  }
  const Result<bool> same = AreUnchanged(served_, *state_->rows, *later->rows, clock_max_ms);
  return same && *same;
}

// A response without a clock is from a read that could not ask for changes.
bool MirrorView::MoveTo(const ReadResponse& opened) {
  const MutexLock lock(mutex_);
  SharedMirrorState state = opened.clock_max_ms != 0 ? mirror_.StateAt(opened.point) : nullptr;
  if (state_ != nullptr && !AreReadsSameIn(state, opened.clock_max_ms)) {
    return false;
  }
  source_ = Source::kCluster;
  state_ = nullptr;
  loan_ = state != nullptr ? mirror_.loans().Lend(std::move(state), MirrorLoan::Terms::kRecallable)
                           : nullptr;
  rule_ = {.hidden_up_to_ms = opened.point.time_ms, .doubted_up_to_ms = opened.clock_max_ms};
  served_ = {};
  return true;
}

std::optional<ReadPoint> MirrorView::tentative_point() const {
  const MutexLock lock(mutex_);
  return source_ == Source::kTentative && state_ != nullptr ? std::optional(state_->point)
                                                            : std::nullopt;
}

bool MirrorView::AreReadsCurrent(const ReadResponse& latest) const {
  const MutexLock lock(mutex_);
  return source_ != Source::kTentative || state_ == nullptr ||
         AreReadsSameIn(mirror_.StateSince(latest.point), latest.clock_max_ms);
}

}  // namespace firn::remote
