// SPDX-License-Identifier: Apache-2.0
#include "archive/archived_file.h"

#include <algorithm>
#include <utility>

#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/printable.h"
#include "db/version/table_meta.h"
#include "sstable/block_checker.h"
#include "sstable/table.h"

namespace firn {

void PutFiles(std::string& out, const std::vector<ArchivedFile>& files) {
  PutVarint(out, files.size());
  for (const ArchivedFile& file : files) {
    PutString(out, file.name);
    PutString(out, file.object);
    PutVarint(out, file.bytes);
    PutVarint(out, file.tail_bytes);
  }
}

// Checks the names, because they become paths.
Result<std::vector<ArchivedFile>> TakeFiles(Decoder& in) {
  std::vector<ArchivedFile> files;
  for (std::uint64_t count = in.Varint(); count > 0; --count) {
    ArchivedFile file{.name = std::string(in.String()),
                      .object = std::string(in.String()),
                      .bytes = in.Varint(),
                      .tail_bytes = in.Varint()};
    if (!ParseTableName(file.name) || !IsObjectName(file.object) || file.tail_bytes == 0 ||
        file.tail_bytes > file.bytes) {
      return Error{ErrorCode::kCorruption, "invalid table \"" + Printable(file.name, 64) + "\""};
    }
    files.push_back(std::move(file));
  }
  return files;
}

Result<void> CheckTableFile(FileSystem& files, const std::string& path) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  FIRN_TRY_ASSIGN(const auto table,
                  Table::Open(files, path, std::make_shared<BlockCache>(kCacheBytes)));
  FIRN_TRY(table->Verify());
  return {};
}

Result<void> CheckTableChecksums(FileSystem& files, const std::string& path, std::uint64_t offset) {
  constexpr std::uint64_t kPieceBytes = 256 << 10;
  FIRN_TRY_ASSIGN(TableSections sections,
                  ReadTableSections(files, path, std::make_shared<BlockCache>(kPieceBytes)));
  FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(path));
  std::string piece;
  for (BlockChecker blocks(std::move(sections), offset); blocks.remaining_bytes() > 0;) {
    piece.resize(std::min(kPieceBytes, blocks.remaining_bytes()));
    FIRN_TRY_ASSIGN(const std::size_t got, file->Read(blocks.offset(), piece));
    if (got < piece.size()) {
      return Error{ErrorCode::kCorruption, path + ": truncated"};
    }
    FIRN_TRY(blocks.Add(piece));
  }
  return {};
}

}  // namespace firn
