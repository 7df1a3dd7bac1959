// SPDX-License-Identifier: Apache-2.0
//
// A fifth sample: an archive of two runs, and a directory whose tables are only in that archive.
#pragma once

#include <firn/archive.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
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

// Three directories with local tables, each with its archive in NAME-bucket. All have SampleOfBlobs
// and one more key. Their writer has closed, has been killed, or has closed during an outage.
inline void WriteArchivesOfExits(const std::string& root) {
  namespace fs = std::filesystem;
  for (const std::string name : {"closed", "killed", "outage"}) {
    const std::string directory = fs::path(root) / name;
    const std::string bucket = directory + "-bucket";
    const ArchiveOptions archive{.store = OpenDirectoryStore(bucket).value(),
                                 .retention = std::chrono::hours(100 * 365 * 24)};
    Database database = Database::Open(directory).value();
    WriteBlobs(database).value();
    database.Close().value();
    database = Database::Open(directory, {}, {}, archive).value();
    database.SyncArchive().value();
    if (name != "closed") {
      fs::rename(bucket, bucket + ".kept");
      std::ofstream(bucket) << "no directory";
    }
    database.Put("logged", "only").value();
    if (name == "killed") {
      fs::copy(directory, directory + ".kept");
    }
    static_cast<void>(database.Close());
    for (const std::string& path : {directory, bucket}) {
      if (fs::exists(path + ".kept")) {
        fs::remove_all(path);
        fs::rename(path + ".kept", path);
      }
    }
  }
}

}  // namespace firn::compat
