// SPDX-License-Identifier: Apache-2.0
#include "archive/format/archived_file.h"

#include <memory>
#include <utility>

#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/printable.h"
#include "db/version/table_meta.h"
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

TableInput InputOf(const ArchivedFile& file, const ReadableFile& bytes) {
  TableInput input = TableInput::Borrowing(file.name, bytes);
  input.creation = ParseTableName(file.name)->number.value;
  return input;
}

Result<void> CheckTableFile(const TableInput& input) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  FIRN_TRY_ASSIGN(TableSections sections,
                  ReadTableSections(input, std::make_shared<BlockCache>(kCacheBytes)));
  FIRN_TRY(Table::Make(std::move(sections))->Verify());
  return {};
}

}  // namespace firn
