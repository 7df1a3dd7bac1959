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

}  // namespace firn::server
