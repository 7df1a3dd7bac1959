// SPDX-License-Identifier: Apache-2.0
#include "storage/engine/scan/merged_value.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/propagate.h"
#include "storage/engine/tree/point_read.h"
#include "storage/values/operand.h"

namespace firn {

Result<std::optional<std::string>> MergedValue(const View& view, const FoundOperand& operand,
                                               const ValueContext& context, ReadScope& scope) {
  const auto& [lookup, newest] = operand;
  std::vector<std::string> operands = {std::string(newest.value)};
  scope.LeaveEpoch();  // Each of the reads below has one of its own.
  for (SequenceNumber below = FirstOf(newest.value, newest.sequence);;) {
    ReadScope older_scope;
    older_scope.SetOwner(&view);
    if (scope.stays_in_memory()) {
      older_scope.StayInMemory();
    }
    ReadTrace trace;
    const Result<Found> older = FindWithOwnWrites(view, lookup.Before(below), older_scope, trace);
    if (older_scope.has_given_up()) {
      FIRN_TRY(scope.PrepareForDisk());
    }
    FIRN_TRY(older);
    if (*older && (*older)->kind == Kind::kMerge) {
      operands.emplace_back((*older)->value);
      below = FirstOf((*older)->value, (*older)->sequence);
      continue;
    }
    ChangingValue value =
        *older ? ChangingValue::Of((*older)->kind, (*older)->value) : ChangingValue{};
    FIRN_TRY(ApplyOperands(lookup.key, value, operands,
                           {.function = context.merge, .now = context.now}));
    return value.IsExpired(context.now) ? std::nullopt : std::move(value.bytes);
  }
}

}  // namespace firn
