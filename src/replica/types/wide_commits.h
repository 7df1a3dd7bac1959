// SPDX-License-Identifier: Apache-2.0
//
// A wide commit is a write or a database command with more operations than the revisions of one
// entry allow. It gets a wide group to itself
// (docs/internals/format/raft-log.md, "Wide commits"). The driver's thread calls these pure
// functions, so none decodes more than kGroupOperationsMax operations of a write or a commit.
#pragma once

#include <cstdint>
#include <string_view>

#include "replica/types/command.h"

namespace firn {

// The most operations that a server accepts in one batch or commit. Each takes memory and time at
// every member, however few bytes it has. This many operations of 8 bytes make 16 MiB.
inline constexpr std::uint64_t kWideOperationsMax = std::uint64_t{1} << 21;

// These two require CheckDatabaseCommand to have passed, if it applies.
bool IsWideCommit(const Command& command);
// Whether the engine is sure to take all that the command writes as one batch.
bool FitsEngineBatch(const Command& command);

// Reads only the version of an encoded group. See GroupHeader::is_wide.
bool IsWideGroup(std::string_view group);

}  // namespace firn
