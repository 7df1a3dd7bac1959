// SPDX-License-Identifier: Apache-2.0
#include "archive/cold/pinned_blocks.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "db/version/table_meta.h"
#include "format/keyspace.h"
#include "sstable/table_sections.h"

namespace firn {
namespace {

// Returns the bounds [lower, upper) of Firn's own rows, in order. A node's rows are described in
// docs/internals/format/replica-state.md and etcd-rows.md. Those that grow with the data are left
// out: changes ("c"), and etcd's leased keys ("eL"), history ("eh"), keys ("ek") and values ("ev").
// Only a node reserves their prefix. In any other database, such keys are the program's data.
std::vector<std::pair<std::string, std::string>> OwnRowBounds(bool is_replica) {
  if (!is_replica) {
    return {{KeyspacePrefix(0), KeyspacePrefix(1)}};
  }
  const std::string node(4, '\xff');
  return {{KeyspacePrefix(0), KeyspacePrefix(1)},
          {node + "d", node + "eL"},
          {node + "eM", node + "eh"},
          {node + "el", node + "ev"},
          {node + "ew", node + "z"}};
}

std::string PinnedPath(const std::string& directory, const ArchivedFile& file) {
  return JoinPath(directory, std::string(kPinnedFilePrefix) + file.name);
}

std::uint64_t PinnedChecksum(const ArchivedFile& file, std::string_view content) {
  return Mix64(Hash64(content), Hash64(file.name));
}

}  // namespace

Result<std::vector<FileRange>> PinnedBlocks::RangesOf(const ArchivedFile& file,
                                                      const ReadableFile& table, bool is_replica) {
  constexpr std::size_t kSectionCacheBytes = 256 << 10;
  std::vector<FileRange> ranges;
  const std::uint64_t tail_offset = file.bytes - file.tail_bytes;
  if (tail_offset == 0 || ParseTableName(file.name)->is_blob_file()) {
    return ranges;
  }
  FIRN_TRY_ASSIGN(
      const TableSections sections,
      ReadTableSections(InputOf(file, table), std::make_shared<BlockCache>(kSectionCacheBytes)));
  const TableIndex& index = sections.index;
  for (const auto& [lower, upper] : OwnRowBounds(is_replica)) {
    const std::uint32_t first = index.Find(lower, kSequenceMax);
    const TableProperties& about = sections.source->description.properties;
    if (about.largest_key < lower || about.smallest_key >= upper || first == index.block_count()) {
      continue;
    }
    // A scan ends at the first key beyond its bound, which may be in the next block.
    const std::uint32_t last =
        std::min(index.Find(upper, kSequenceMax) + 1, index.block_count() - 1);
    const FileRange range{index.extent(first).offset,
                          std::min(index.extent(last).end(), tail_offset)};
    if (!ranges.empty() && range.begin <= ranges.back().end) {
      ranges.back().end = range.end;
    } else if (range.begin < range.end) {
      ranges.push_back(range);
    }
  }
  return ranges;
}

Result<void> PinnedBlocks::Store(FileSystem& files, const std::string& directory,
                                 const ArchivedFile& file, const std::vector<FileRange>& ranges,
                                 std::string_view blocks) {
  std::string content;
  PutVarint(content, ranges.size());
  for (const FileRange& range : ranges) {
    PutVarint(content, range.begin);
    PutVarint(content, range.end);
  }
  content += blocks;
  PutLittle(content, PinnedChecksum(file, content));
  Delete(files, directory, file);
  FIRN_TRY_ASSIGN(const auto out, files.CreateAppendable(PinnedPath(directory, file)));
  FIRN_TRY(out->Append(content));
  return out->Close();
}

PinnedBlocks::Reference PinnedBlocks::Open(FileSystem& files, const std::string& directory,
                                           const ArchivedFile& file) {
  const std::string path = PinnedPath(directory, file);
  const std::string stored = ReadWholeFile(files, path).value_or("");
  Decoder whole(stored);
  const std::string_view content =
      whole.Bytes(stored.size() - std::min(stored.size(), sizeof(std::uint64_t)));
  if (whole.Little<std::uint64_t>() != PinnedChecksum(file, content) || !whole.ok()) {
    return nullptr;
  }
  auto pinned = std::make_shared<PinnedBlocks>();
  Decoder in(content);
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    pinned->ranges_.push_back({.begin = in.Varint(), .end = in.Varint()});
  }
  pinned->header_bytes_ = content.size() - in.rest().size();
  pinned->file_ = files.OpenReadable(path).value_or(nullptr);
  return in.ok() && pinned->file_ != nullptr ? pinned : nullptr;
}

void PinnedBlocks::Delete(FileSystem& files, const std::string& directory,
                          const ArchivedFile& file) {
  static_cast<void>(files.Delete(PinnedPath(directory, file)));  // Or the next open deletes it.
}

bool PinnedBlocks::Read(std::uint64_t offset, std::span<char> out) const {
  std::uint64_t position = header_bytes_;
  for (const FileRange& range : ranges_) {
    if (range.begin <= offset && offset + out.size() <= range.end) {
      return file_->Read(position + offset - range.begin, out).value_or(0) == out.size();
    }
    position += range.end - range.begin;
  }
  return false;
}

}  // namespace firn
