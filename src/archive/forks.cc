// SPDX-License-Identifier: Apache-2.0
#include "archive/forks.h"

#include "archive/archive_manifest.h"
#include "base/check.h"

namespace firn {

bool AreForked(const StatePoint& one, const StatePoint& other) {
  return IsOfReplica(one) && one.era > 0 && other.era > 0 &&
         (one.sequence > other.sequence
              ? one.stamp() < other.stamp()
              : one.sequence < other.sequence && one.stamp() > other.stamp());
}

bool IsNewer(const StatePoint& point, const StatePoint& other) {
  return AreForked(point, other) ? point.time > other.time
                                 : point.applied.index > other.applied.index;
}

Result<bool> Continues(RunChain& chain, const StatePoint& point) {
  FIRN_TRY(chain.End());
  const StatePoint& end = chain.End()->point;
  if (point.era == 0 || end.era == 0) {
    return true;
  }
  if (end.stamp() < point.stamp()) {
    return false;
  }
  const Result<StateRange> around = chain.Around(point.stamp());
  if (HasDamage(around)) {
    return true;
  }
  FIRN_TRY(around);
  return around->first.sequence >= point.sequence && !AreForked(around->first, point);
}

Result<bool> IsAbandonedBetween(RunChain& earlier, const StateRange& states) {
  if (HasDamage(earlier.End())) {
    return false;
  }
  FIRN_TRY(earlier.End());
  const StatePoint& end = earlier.End()->point;
  const bool wrote_nothing =
      end.sequence == states.first.sequence && end.applied.index > states.first.applied.index;
  if (end.time <= states.first.time || end.time >= states.last.time || wrote_nothing) {
    return false;
  }
  if (end.era <= states.first.era) {
    return end.era == states.first.era || AreForked(end, states.last);
  }
  FIRN_TRY_ASSIGN(const bool continues, Continues(earlier, states.last));
  return !continues;
}

// A state at the start of a chain may have the stamp of a later entry that wrote nothing.
bool Disagree(const StateRange& one, const StateRange& other) {
  const auto ends_with_write = [](const StateRange& it) {
    return it.first.sequence < it.last.sequence;
  };
  return one.first.sequence != other.first.sequence ||
         (one.first.stamp() != other.first.stamp() && ends_with_write(one) &&
          ends_with_write(other) && one.last.stamp() != other.last.stamp());
}

}  // namespace firn
