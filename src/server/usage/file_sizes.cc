// SPDX-License-Identifier: Apache-2.0
#include "server/usage/file_sizes.h"

#include "db/engine.h"
#include "db/tree/view.h"
#include "db/version/table_meta.h"

namespace firn::server {

FileSizes SizesOfFile(const TableMeta& file) {
  return {.uncompressed_bytes = file.properties.key_bytes + file.properties.value_bytes,
          .stored_bytes = file.bytes(),
          .saved_bytes = file.properties.dense.saved_bytes};
}

FileSizes SizesOfAllFiles(const Engine& engine) {
  FileSizes sum;
  engine.CurrentViewReference()->version->ForEachFile(
      [&sum](int, const TableMeta& file) { sum.Add(SizesOfFile(file)); });
  return sum;
}

double SpaceAmplification(const Engine& engine) {
  std::uint64_t total = 0;
  std::uint64_t deepest = 0;
  for (const LevelInfo& level : engine.Levels()) {
    total += level.total_bytes;
    if (level.total_bytes > 0) {
      deepest = level.total_bytes;
    }
  }
  for (const BlobFileInfo& file : engine.BlobFiles()) {
    total += file.garbage_bytes;
  }
  return deepest == 0 ? 1 : static_cast<double>(total) / static_cast<double>(deepest);
}

}  // namespace firn::server
