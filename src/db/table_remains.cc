// SPDX-License-Identifier: Apache-2.0
#include "db/table_remains.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "sstable/block.h"
#include "sstable/table_format.h"

namespace firn {

using block_format::kSlackBytes;
using table_format::BlockExtent;
using table_format::Footer;
using table_format::kFooterBytes;
using table_format::kIndexValueBytes;
using table_format::kTrailerBytes;

namespace {

Error Corrupt(std::string what) { return {ErrorCode::kCorruption, std::move(what)}; }

Result<std::string> ReadBytes(const ReadableFile& file, std::uint64_t offset,
                              std::uint64_t length) {
  std::string bytes(static_cast<std::size_t>(length), '\0');
  FIRN_TRY_ASSIGN(const std::size_t got, file.Read(offset, bytes));
  bytes.resize(got);
  return bytes;
}

BlockExtent ExtentAt(const char* value) {
  return {.offset = LoadLittle<std::uint64_t>(value),
          .stored_bytes = LoadLittle<std::uint32_t>(value + 8),
          .raw_bytes = LoadLittle<std::uint32_t>(value + 12)};
}

// Blocks touch, so each extent vouches for the one before it. Where one does not fit, it is damaged
// itself, and what lies between its neighbours is its block.
class ExtentWalk {
 public:
  // `data_end`: where the last block ends; 0 when that is not known.
  explicit ExtentWalk(std::uint64_t data_end) : begin_(data_end) {}

  // The extent before those taken so far. Returns whether to go on.
  bool Take(const BlockExtent& extent) {
    const bool fits =
        is_damaged_ ? begin_ == 0 || extent.end() < begin_ : begin_ == 0 || extent.end() == begin_;
    if (!fits || extent.stored_bytes <= kTrailerBytes) {
      damaged_raw_bytes_ = extent.raw_bytes;
      return !std::exchange(is_damaged_, true);
    }
    if (is_damaged_ && begin_ != 0) {
      extents_.push_back({.offset = extent.end(),
                          .stored_bytes = static_cast<std::uint32_t>(begin_ - extent.end()),
                          .raw_bytes = damaged_raw_bytes_});
    }
    is_damaged_ = false;
    extents_.push_back(extent);
    begin_ = extent.offset;
    came_to_start_ = begin_ == 0;
    return !came_to_start_;
  }

  // In the order of the file; none unless the walk came to its start.
  std::vector<BlockExtent> Finish() && {
    if (!came_to_start_) {
      return {};
    }
    std::ranges::reverse(extents_);
    return std::move(extents_);
  }

 private:
  std::vector<BlockExtent> extents_;
  std::uint64_t begin_;  // Of the last one taken, where the one before it ends; 0: not known.
  bool came_to_start_ = false;
  bool is_damaged_ = false;  // The one taken last.
  std::uint32_t damaged_raw_bytes_ = 0;
};

}  // namespace

Result<std::unique_ptr<TableRemains>> TableRemains::Open(FileSystem& files, const std::string& path,
                                                         std::uint64_t read_bytes) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  if (size < kFooterBytes) {
    return Corrupt("file of " + std::to_string(size) + " bytes has lost its end");
  }
  const std::uint64_t footer_at = size - kFooterBytes;
  FIRN_TRY_ASSIGN(const std::string bytes, ReadBytes(*file, footer_at, kFooterBytes));
  FIRN_TRY_ASSIGN(const Footer footer, table_format::ParseFooter(bytes, footer_at));
  std::unique_ptr<TableRemains> remains(
      new TableRemains(std::move(file), footer.table_id, read_bytes));
  FIRN_TRY(remains->Describe(footer.properties));
  FIRN_TRY(remains->FindBlocks(footer.properties.offset));
  FIRN_TRY(remains->EnterNextBlock());
  return remains;
}

Result<void> TableRemains::Describe(const table_format::Extent& properties) {
  FIRN_TRY_ASSIGN(const std::string stored,
                  ReadBytes(*file_, properties.offset, properties.stored_bytes));
  if (stored.size() < std::max<std::uint64_t>(properties.stored_bytes, kTrailerBytes) ||
      !table_format::CheckTrailer(stored, table_id_, properties.offset)) {
    return {};
  }
  auto description = table_format::ParseDescription(
      std::string_view(stored).substr(0, stored.size() - kTrailerBytes));
  if (description) {
    description_ = *std::move(description);
  } else if (description.error().code == ErrorCode::kUnsupported) {
    return std::move(description).error();
  }
  return {};
}

// The extents are the last column of the index, which ends where the properties begin.
Result<void> TableRemains::FindBlocks(std::uint64_t index_end) {
  constexpr std::uint64_t kPieceBytes = 4096 * kIndexValueBytes;
  std::uint64_t end = index_end - std::min<std::uint64_t>(index_end, kTrailerBytes);
  ExtentWalk walk(description_ ? description_->filter.offset : 0);
  for (bool goes_on = true; goes_on && end >= kIndexValueBytes;) {
    const std::uint64_t begin =
        end - std::min(end / kIndexValueBytes * kIndexValueBytes, kPieceBytes);
    FIRN_TRY_ASSIGN(const std::string bytes, ReadBytes(*file_, begin, end - begin));
    if (bytes.size() < end - begin) {
      break;
    }
    for (std::size_t at = bytes.size(); goes_on && at > 0; at -= kIndexValueBytes) {
      goes_on = walk.Take(ExtentAt(bytes.data() + at - kIndexValueBytes));
    }
    end = begin;
  }
  extents_ = std::move(walk).Finish();
  return extents_.empty() && index_end > kTrailerBytes + kIndexValueBytes
             ? Result<void>(Corrupt("the index does not lead to the blocks"))
             : Result<void>();
}

Result<std::string_view> TableRemains::Stored(const BlockExtent& extent) {
  if (extent.offset < window_at_ || extent.end() > window_end_) {
    std::uint64_t end = extent.end();
    for (std::size_t i = next_block_;
         i < extents_.size() && extents_[i].end() - extent.offset <= read_bytes_; ++i) {
      end = extents_[i].end();
    }
    window_.resize(static_cast<std::size_t>(end - extent.offset) + kSlackBytes);
    window_at_ = window_end_ = extent.offset;
    FIRN_TRY_ASSIGN(const std::size_t got,
                    file_->Read(extent.offset, std::span(window_).first(end - extent.offset)));
    window_end_ += got;
    file_->WillRead(end, read_bytes_);
    if (extent.end() > window_end_) {
      return Corrupt("file ends");
    }
  }
  return std::string_view(window_).substr(extent.offset - window_at_, extent.stored_bytes);
}

Result<void> TableRemains::Load(const BlockExtent& extent) {
  constexpr std::uint64_t kRawBytesMax = std::uint64_t{65} << 20;  // docs/format/table.md
  FIRN_TRY_ASSIGN(const std::string_view stored, Stored(extent));
  FIRN_TRY_ASSIGN(const Codec codec, table_format::CheckTrailer(stored, table_id_, extent.offset));
  std::string_view raw = stored.substr(0, stored.size() - kTrailerBytes);
  if (codec != Codec::kNone) {
    if (extent.raw_bytes > kRawBytesMax) {
      return Corrupt("block of " + std::to_string(extent.raw_bytes) + " bytes");
    }
    scratch_.resize(std::max(scratch_.size(), extent.raw_bytes + kSlackBytes));
    FIRN_TRY(Decompress(codec, raw, {scratch_.data(), extent.raw_bytes}));
    raw = std::string_view(scratch_).substr(0, extent.raw_bytes);
  }
  FIRN_TRY_ASSIGN(block_, Block::Parse(raw));
  return {};
}

void TableRemains::Take() {
  const std::string_view prefix = block_.prefix();
  const std::size_t bytes = block_.KeyBytes(position_);
  key_.resize(std::max(key_.size(), bytes + kHeadBytes));
  prefix.copy(key_.data(), prefix.size());
  block_.StoreSuffix(position_, key_.data() + prefix.size());
  entry_ = {.key = {key_.data(), bytes},
            .sequence = block_.sequence(position_),
            .kind = block_.kind(position_),
            .value = block_.value(position_)};
}

void TableRemains::NoteGap(const BlockExtent& extent, const std::string& reason) {
  if (!in_gap_) {
    gaps_.push_back({.offset = extent.offset,
                     .end = extent.end(),
                     .reason = reason,
                     .after = last_key_,
                     .before = {}});
    in_gap_ = true;
  }
  gaps_.back().end = extent.end();
}

Result<void> TableRemains::EnterNextBlock() {
  position_ = 0;
  while (next_block_ < extents_.size()) {
    const BlockExtent& extent = extents_[next_block_++];
    Result<void> loaded = Load(extent);
    if (loaded && block_.count() > 0) {
      Take();
      if (in_gap_) {
        gaps_.back().before = entry_.key;
        in_gap_ = false;
      }
      return {};
    }
    block_ = {};
    if (!loaded && loaded.error().code != ErrorCode::kCorruption) {
      return loaded;
    }
    NoteGap(extent, loaded ? "block without entries" : loaded.error().context);
  }
  block_ = {};
  return {};
}

Result<void> TableRemains::Next() {
  if (++position_ < block_.count()) {
    Take();
    return {};
  }
  last_key_.assign(entry_.key);
  return EnterNextBlock();
}

}  // namespace firn
