// SPDX-License-Identifier: Apache-2.0
//
// Lists blob files below the tables of a database, for every command that shows those.
#pragma once

#include <string>
#include <vector>

#include "base/text/byte_size.h"
#include "cli/common/text_table.h"
#include "firn/statistics.h"

namespace firn::cli {

// The first row is the header.
inline std::vector<TextRow> BlobFileRows(const std::vector<BlobFileInfo>& files) {
  std::vector<TextRow> rows{{"BLOB FILE", "SIZE", "GARBAGE"}};
  for (const BlobFileInfo& file : files) {
    rows.push_back(
        {file.name, text::RoundedSize(file.size_bytes), text::RoundedSize(file.garbage_bytes)});
  }
  return rows;
}

// Starts with an empty line. Returns "" if there are no blob files.
inline std::string BlobFileTable(const std::vector<BlobFileInfo>& files) {
  return files.empty() ? "" : "\n" + TextTable(BlobFileRows(files));
}

}  // namespace firn::cli
