// SPDX-License-Identifier: Apache-2.0
//
// Resolves the merge operands of a key to its value.
#pragma once

#include <memory>

#include "base/read_context.h"
#include "db/view.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/merge_registry.h"
#include "format/operand.h"

namespace firn {

// The merge operators and time needed to resolve values.
struct ValueContext {
  std::shared_ptr<const MergeRegistry> merges{};  // May be null.
  UnixTime now{0};
};

// An operand that a lookup found as its key's newest version.
struct FoundOperand {
  const Lookup& lookup;
  const KeyState& newest;
};

// Reads down to the key's base value and applies all operands to it. The result may have expired.
// `read_context` belongs to the reader. Fails with kUnsupported if the merge operator is missing.
Result<MergeResult> MergedValue(const View& view, const FoundOperand& operand,
                                const ValueContext& context, ReadContext& read_context);

}  // namespace firn
