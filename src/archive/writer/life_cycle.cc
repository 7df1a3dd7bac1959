// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/life_cycle.h"

#include <utility>

#include "base/check.h"

namespace firn {

bool LifeCycle::MayEnter(WriterRole next) const {
  const bool may_begin = !has_begun() && phase_ == EnginePhase::kOpen;
  switch (next) {
    case WriterRole::kDeferred: return false;
    case WriterRole::kDelayingOpen: return may_begin;
    case WriterRole::kClaiming: return may_begin || role_ == WriterRole::kDelayingOpen;
    case WriterRole::kWriting: return role_ == WriterRole::kClaiming;
    case WriterRole::kStopped: return has_begun() && role_ != next && stop_cause_.has_value();
  }
  return false;
}

void LifeCycle::Enter(WriterRole next) {
  FIRN_INVARIANT("I-A23", MayEnter(next), static_cast<int>(role_), static_cast<int>(next));
  role_ = next;
}

void LifeCycle::Enter(EnginePhase next) {
  const int steps = static_cast<int>(next) - static_cast<int>(phase_);
  FIRN_INVARIANT("I-A23", has_begun() ? steps == 1 : steps > 0 && next != EnginePhase::kClosing,
                 static_cast<int>(phase_), static_cast<int>(next));
  phase_ = next;
}

void LifeCycle::Stop(Error cause) {
  stop_cause_ = std::move(cause);
  Enter(WriterRole::kStopped);
}

}  // namespace firn
