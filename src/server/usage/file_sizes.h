// SPDX-License-Identifier: Apache-2.0
//
// What compression makes of tables and blob files, by the manifest alone. `firn inspect`, `levels`
// and `du` show it.
#pragma once

#include <cstdint>

namespace firn {
class Engine;
struct TableMeta;
}  // namespace firn

namespace firn::server {

struct FileSizes {
  // Keys and values. A separated value counts for its blob file, so that sums count it once.
  std::uint64_t uncompressed_bytes = 0;
  std::uint64_t stored_bytes = 0;
  std::uint64_t saved_bytes = 0;  // See DenseProperties.

  void Add(const FileSizes& other) {
    uncompressed_bytes += other.uncompressed_bytes;
    stored_bytes += other.stored_bytes;
    saved_bytes += other.saved_bytes;
  }
};

FileSizes SizesOfFile(const TableMeta& file);
FileSizes SizesOfAllFiles(const Engine& engine);

// Estimates the ratio of stored bytes to the bytes left after a full compaction. Uses the deepest
// non-empty level for the latter, since newer data at worst overwrites it.
double SpaceAmplification(const Engine& engine);

}  // namespace firn::server
