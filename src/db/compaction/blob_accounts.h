// SPDX-License-Identifier: Apache-2.0
//
// Measures the garbage of blob files as it is stored. The manifest counts uncompressed bytes, which
// misleads if the dead values of a file compress differently from its live ones. A measurement
// reads the file's index and the properties of the tables that reference it.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "base/strong_id.h"
#include "db/version/blob_set.h"
#include "db/version/version.h"

namespace firn {

struct BlobAccount {
  std::uint64_t referenced_bytes = 0;  // See BlobFile. At the time of the measurement.
  std::uint64_t live_bytes = 0;        // As stored.
};
// By the file's number, which a rewrite changes.
using BlobAccounts = std::unordered_map<TableNumber, BlobAccount>;

// Estimates the file's size after a rewrite, from its last measurement if there is one.
std::uint64_t LiveBytesOf(const BlobFile& blob, const BlobAccounts& accounts);

// Measures a few of the files whose estimate may be far off, and forgets those that are gone.
// Returns false if more remain. A file keeps its estimate if that needs a download, or a read
// fails.
bool UpdateBlobAccounts(const Version& version, BlobAccounts& accounts);

}  // namespace firn
