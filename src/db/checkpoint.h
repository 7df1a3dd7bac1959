// SPDX-License-Identifier: Apache-2.0
//
// Copies a database as it stands, with links to its tables where possible.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "db/engine.h"
#include "db/tree/engine_state.h"
#include "firn/result.h"

namespace firn {

// Returns a version that holds every acknowledged write.
using VersionToCopy = std::function<Result<std::shared_ptr<const Version>>()>;

// See Engine::Checkpoint.
Result<AppliedPoint> MakeCheckpoint(const EngineState& state, const VersionToCopy& flush,
                                    const std::string& directory, Engine::ColdTables* cold);

// Links a table under another path, or returns false to have it copied.
using TableLinker = std::function<Result<bool>(const TableName& table, const std::string& to)>;
// Makes `directory` a database with these tables. Returns the bytes of those that it copied.
Result<std::uint64_t> CopyVersion(const EngineState& state, const std::string& directory,
                                  const Version& version, const TableLinker& link);

}  // namespace firn
