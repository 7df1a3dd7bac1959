// SPDX-License-Identifier: Apache-2.0
//
// Finds the numbered rows that a store already has, so that `firn load` can continue after them, or
// refuse to replace them. Reads only keys.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/store/store.h"
#include "cli/transfer/input_options.h"
#include "cli/transfer/staged_load.h"

namespace firn::cli {

// Considers the keys that a load with these options could have written. Returns 0 if there is none.
Reply<std::uint64_t> HighestRowNumber(Store& store, const transfer::InputOptions& options);

// The first key of `staged` that the store has too.
Reply<std::optional<std::string>> FirstReplacedKey(Store& store,
                                                   const transfer::InputOptions& options,
                                                   transfer::StagedLoad& staged);

}  // namespace firn::cli
