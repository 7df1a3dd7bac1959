// SPDX-License-Identifier: Apache-2.0
//
// Which files have yet to become dense (decision 44). Flushes write quick blocks, and so do
// compactions under a heavy load. Settling is a compaction that rewrites one such file, or a few
// small ones, densely. WorkBudget decides when.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/strong_id.h"
#include "db/version/version.h"

namespace firn {

struct Environment;

// Less data does not pay for a dictionary.
std::uint64_t DenseBytesMin(const Environment& environment);

bool AreInOneKeyspace(std::string_view key, std::string_view other);

// Whether a rewrite may compress the table or blob file better. Reads nothing.
bool IsUnsettled(const TableFile& file, std::uint64_t bytes_min);
// For a file that a sample has shown not to gain. That verdict is not stored, so it also marks the
// files with the same kind of data. Otherwise each open would sample a whole store of such data.
void MarkSettledWithAlike(const TableFile& file, const Version& version);

// Separates the files of `version` from later ones. Zero if it has none.
TableNumber NumberAboveFilesOf(const Version& version);

}  // namespace firn
