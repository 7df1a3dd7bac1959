// SPDX-License-Identifier: Apache-2.0
#include "sstable/block_checker.h"
#include "base/check.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace firn {

BlockChecker::BlockChecker(TableSections sections, std::uint64_t offset)
    : name_(sections.source->reader.name()),
      table_id_(sections.source->reader.table_id()),
      end_(sections.source->description.filter.offset),
      index_(std::move(sections.index)) {
  while (block_ < index_.block_count() && index_.extent(block_).end() <= offset) {
    offset_ = index_.extent(block_++).end();
  }
}

Result<void> BlockChecker::Add(std::string_view piece) {
  while (!piece.empty()) {
    const table_format::BlockExtent extent = index_.extent(block_);
    const std::uint64_t content_end = extent.end() - table_format::kTrailerBytes;
    const bool in_content = offset_ < content_end;
    const std::string_view part =
        piece.substr(0, (in_content ? content_end : extent.end()) - offset_);
    if (in_content) {
      content_->Add(part);
    } else {
      trailer_.append(part);
    }
    piece.remove_prefix(part.size());
    offset_ += part.size();
    if (offset_ < extent.end()) {
      continue;
    }
    if (const auto codec =
            table_format::CheckTrailer(*content_, trailer_, {table_id_, extent.offset});
        !codec) {
      return Error{codec.error().code, "table " + name_ + " @" + std::to_string(extent.offset) +
                                           ": " + codec.error().context};
    }
    content_.emplace();
    trailer_.clear();
    ++block_;
  }
  return {};
}

Result<void> CheckTableChecksums(const TableInput& input, FileRange range, const TableSink& sink) {
  constexpr std::uint64_t kCheckedPieceBytes = 256 << 10;
  FIRN_TRY_ASSIGN(TableSections sections,
                  ReadTableSections(input, std::make_shared<BlockCache>(kCheckedPieceBytes)));
  FIRN_TRY(sections.source->dictionary_check);
  const std::string tail = std::move(sections.tail);
  BlockChecker blocks(std::move(sections), range.begin);
  std::string piece;
  while (blocks.remaining_bytes() > 0 && blocks.offset() < range.end) {
    piece.resize(
        std::min({kCheckedPieceBytes, blocks.remaining_bytes(), range.end - blocks.offset()}));
    FIRN_TRY_ASSIGN(const std::size_t got, input.file->Read(blocks.offset(), piece));
    if (got < piece.size()) {
      return table_format::Corrupt("table " + input.name + ": truncated");
    }
    FIRN_TRY(blocks.Add(piece));
    FIRN_TRY(sink ? sink(piece) : Result<void>());
  }
  return sink ? sink(tail) : Result<void>();
}

}  // namespace firn
