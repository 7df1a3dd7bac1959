// SPDX-License-Identifier: Apache-2.0
//
// A table or blob file in the store.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "sstable/table_input.h"

namespace firn {

inline constexpr std::string_view kTablesPrefix = "tables/";

struct ArchivedFile {
  std::string name;    // The file's name in the database's directory.
  std::string object;  // Starts with the number of the first manifest that may name it.
  std::uint64_t bytes = 0;
  std::uint64_t tail_bytes = 0;  // What opening it reads: filter, index and footer.
};

void PutFiles(std::string& out, const std::vector<ArchivedFile>& files);
Result<std::vector<ArchivedFile>> TakeFiles(Decoder& in);

// Returns the input for checking that `bytes` are this table. `bytes` must outlive the result.
TableInput InputOf(const ArchivedFile& file, const ReadableFile& bytes);
// Reads and decodes a whole table or blob file.
Result<void> CheckTableFile(const TableInput& input);

}  // namespace firn
