// SPDX-License-Identifier: Apache-2.0
//
// Checks a whole database on request. Each check fails with kCorruption.
#pragma once

#include <cstdint>

#include "db/tree/engine_state.h"
#include "firn/result.h"

namespace firn {

// Reads every table and blob file, and returns their bytes.
Result<std::uint64_t> VerifyTables(const EngineState& state);
// Checks the order of memtables and tables. Reads no file.
Result<void> CheckView(const View& view);
// Checks that the directory has every live table.
Result<void> CheckDirectory(const EngineState& state);

}  // namespace firn
