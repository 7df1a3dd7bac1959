// SPDX-License-Identifier: Apache-2.0
//
// Verifies the checksums of a table's blocks from a stream of its bytes. The pieces may have any
// size, so a block of many megabytes takes neither that much memory nor one long read. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/hash.h"
#include "firn/result.h"
#include "sstable/table_index.h"
#include "sstable/table_input.h"
#include "sstable/table_sections.h"

namespace firn {

class BlockChecker {
 public:
  // Starts at the block that holds `offset`. Keeps only the index, and not the file.
  BlockChecker(TableSections sections, std::uint64_t offset);

  // The file offset of the next piece, and the bytes of blocks from there on.
  std::uint64_t offset() const { return offset_; }
  std::uint64_t remaining_bytes() const { return end_ - offset_; }

  // Takes the next bytes, at most remaining_bytes(). kCorruption names the table and the block's
  // offset; the checker must not be used afterwards.
  Result<void> Add(std::string_view piece);

 private:
  const std::string name_;
  const std::uint64_t table_id_;
  const std::uint64_t end_;
  const TableIndex index_;
  std::uint32_t block_ = 0;
  std::uint64_t offset_ = 0;
  std::optional<Hasher64> content_{std::in_place};  // Of the current block, as is trailer_.
  std::string trailer_;
};

// The bytes in [begin, end). By default, the whole file.
struct FileRange {
  std::uint64_t begin = 0;
  std::uint64_t end = UINT64_MAX;
};

using TableSink = std::function<Result<void>(std::string_view bytes)>;

// Checks the tail of a table and the blocks that end within `range`, without decoding them. `sink`
// receives the bytes in their order, and they are intact if the check succeeds.
Result<void> CheckTableChecksums(const TableInput& input, FileRange range = {},
                                 const TableSink& sink = nullptr);

}  // namespace firn
