// SPDX-License-Identifier: Apache-2.0
//
// Merges tables of which nobody knows how they lay: of all that can be read of them, the newest
// value of each key and the operands that change it become one sorted level. Tables that follow
// each other in key order are read one after the other, so memory is that of a few.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "db/repair_output.h"
#include "db/table_remains.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

// A table that can be opened.
struct MergeInput {
  FileSystem* files = nullptr;
  std::string path;
  std::string smallest_key;
  std::string largest_key;  // Nothing larger is in it; empty when that is not known.
};

struct MergeSetup {
  RepairOutput& output;
  TableNumber next;  // Free, and all above.
  int level = 1;     // That the outputs are named for.
  // Told of each table once it was read.
  std::function<void(const std::string& path, const TableRemains& remains)> on_read;
  std::function<Result<void>(std::uint64_t bytes)> on_progress;  // Written since the last call.
};

Result<std::vector<TableMeta>> MergeRemains(std::vector<MergeInput> inputs,
                                            const MergeSetup& setup);

}  // namespace firn
