// SPDX-License-Identifier: Apache-2.0
//
// A fifth sample: an archive of two runs, and a directory whose tables are only in that archive.
#pragma once

#include <firn/archive.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "compat/sample_of_blobs.h"

namespace firn::compat {

// The state at this sequence is SampleOfBlobs. Later, a bulk load and a put add one key each.
inline constexpr std::uint64_t kSequenceOfBlobs = 7;

inline void WriteArchive(const std::string& root) {
  const ArchiveOptions archive{.store = OpenDirectoryStore(root + "/bucket").value(),
                               .retention = std::chrono::hours(100 * 365 * 24),
                               .local_bytes_max = std::uint64_t{1} << 20};
  Database database = Database::Open(root + "/first", {}, {}, archive).value();
  database.SyncArchive().value();
  WriteBlobs(database).value();
  BulkLoad load = database.BeginBulkLoad().value();
  load.Put("loaded", "in bulk").value();
  load.Finish().value();
  database.SyncArchive().value();
  database.Put("logged", "only").value();
  database.Close().value();
  Database::Open(root + "/cold", {}, {}, archive).value().Close().value();
}

}  // namespace firn::compat
