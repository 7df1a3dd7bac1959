// SPDX-License-Identifier: Apache-2.0
//
// How `firn levels` and `firn du` show what dense storage saves. Both add nothing to their output
// for a store in which it saves nothing.
#pragma once

#include <cmath>
#include <string>

#include "base/text/byte_size.h"
#include "cli/common/json_output.h"
#include "server/usage/file_sizes.h"

namespace firn::cli {

// "2.4 MiB (68%)", as a share of the size without dense storage.
inline std::string SavingOf(const server::FileSizes& sizes) {
  if (sizes.saved_bytes == 0) {
    return "-";
  }
  const auto saved = static_cast<double>(sizes.saved_bytes);
  const double share = saved / (saved + static_cast<double>(sizes.stored_bytes));
  return text::RoundedSize(sizes.saved_bytes) + " (" + std::to_string(std::lround(100 * share)) +
         "%)";
}

inline std::string SavingLine(const server::FileSizes& all) {
  if (all.saved_bytes == 0) {
    return "";
  }
  return "All files hold " + text::RoundedSize(all.uncompressed_bytes) + " in " +
         text::RoundedSize(all.stored_bytes) + ". Dense storage saves about " + SavingOf(all) +
         " against the codec of flushes, LZ4 by default.\n";
}

inline JsonObject WithSaving(JsonObject json, const server::FileSizes& all) {
  if (all.saved_bytes > 0) {
    json.Add("files", JsonObject{{"uncompressed_bytes", all.uncompressed_bytes},
                                 {"stored_bytes", all.stored_bytes},
                                 {"saved_bytes", all.saved_bytes}});
  }
  return json;
}

}  // namespace firn::cli
