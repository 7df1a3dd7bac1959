// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/read_context.h"
#include "db/format/entry.h"
#include "db/format/expiry.h"
#include "db/format/operand.h"
#include "db/view.h"
#include "firn/options.h"
#include "firn/result.h"

namespace firn {

// What the program and the time say about values.
struct ValueContext {
  std::shared_ptr<const MergeRegistry> merges{};  // May be null.
  UnixTime now{0};
};

// An operand that a lookup has found in a view as the newest version of its key.
struct FoundOperand {
  const Lookup& lookup;
  const KeyState& newest;
};

// Reads down to the key's base value and applies all operands to it. The result may have expired.
// `scope` belongs to the reader. Fails with kUnsupported if the merge operator is missing.
Result<ChangingValue> MergedValue(const View& view, const FoundOperand& operand,
                                  const ValueContext& context, ReadContext& scope);

}  // namespace firn
