// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "firn/options.h"
#include "firn/result.h"
#include "storage/engine/tree/view.h"
#include "storage/entry.h"
#include "storage/read_scope.h"
#include "storage/values/expiry.h"

namespace firn {

// What the program and the time say about values.
struct ValueContext {
  MergeFunction merge{};
  UnixTime now{0};
};

// An operand that a lookup has found in a view as the newest version of its key.
struct FoundOperand {
  const Lookup& lookup;
  const KeyState& newest;
};

// The value of its key, or nothing once that has expired: reads on to the value that all operands
// change. `scope` belongs to the reader. kUnsupported where the function is missing that the
// program gave before; what reading fails with.
Result<std::optional<std::string>> MergedValue(const View& view, const FoundOperand& operand,
                                               const ValueContext& context, ReadScope& scope);

}  // namespace firn
