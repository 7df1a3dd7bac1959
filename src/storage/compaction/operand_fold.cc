// SPDX-License-Identifier: Apache-2.0
#include "storage/compaction/operand_fold.h"

#include <algorithm>

namespace firn {

bool OperandFold::Apply(ChangingValue& value) const {
  return std::all_of(operands_.rbegin(), operands_.rend(), [&](const Operand& operand) {
    return ApplyOperand(key_, value, operand.bytes, {.function = function_, .now = now_});
  });
}

void OperandFold::Combine() {
  std::vector<Operand> combined;  // Oldest first.
  OperandCombiner combiner;
  for (auto operand = operands_.rbegin(); operand != operands_.rend(); ++operand) {
    if (!combined.empty() && combiner.Take(operand->bytes, operand->sequence)) {
      combined.back().sequence = operand->sequence;
      continue;
    }
    if (!combined.empty()) {
      combined.back().bytes = combiner.Finish();
    }
    combiner.Take(operand->bytes, operand->sequence);
    combined.push_back({operand->sequence, {}});
  }
  if (!combined.empty()) {
    combined.back().bytes = combiner.Finish();
  }
  operands_.assign(std::make_move_iterator(combined.rbegin()),
                   std::make_move_iterator(combined.rend()));
}

}  // namespace firn
