// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/salvage.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/hash.h"
#include "db/compaction/transient_error.h"
#include "sstable/blob_census.h"
#include "sstable/block.h"
#include "sstable/damaged_table.h"
#include "sstable/phrase_parser.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"

namespace firn {

using table_format::BlockExtent;
using table_format::Description;
using table_format::kTrailerBytes;

namespace {

constexpr std::size_t kBlocksBetweenPauses = 64;
// Each range becomes a permanent table. Beyond this limit, the closest ranges are joined.
constexpr std::size_t kDamagedRangesMax = 8;

// An object that has been missing or damaged for this long is not expected back.
constexpr std::chrono::hours kObjectPatience{24};

struct BlockInfo {
  BlockExtent extent;
  // At or after the last entry, and before the first of the next block.
  std::string separator;
  SequenceNumber sequence;  // Nonzero if versions of `separator` continue in the next block.
  std::uint64_t entries = 0;
  std::string damage;  // Empty for an intact block.
};

// Blocks in [first, end).
struct BlockRange {
  std::size_t first;
  std::size_t end;
};

// Returns at most kDamagedRangesMax ranges that cover all damaged blocks without splitting a key.
std::vector<BlockRange> DamagedRanges(const std::vector<BlockInfo>& blocks) {
  const auto key_continues = [&blocks](std::size_t i) { return blocks[i].sequence.value != 0; };
  std::vector<BlockRange> ranges;
  for (std::size_t i = 0; i < blocks.size(); ++i) {
    if (blocks[i].damage.empty()) {
      continue;
    }
    BlockRange range{.first = i, .end = i + 1};
    while (range.first > 0 && key_continues(range.first - 1)) {
      --range.first;
    }
    while (range.end < blocks.size() && key_continues(range.end - 1)) {
      ++range.end;
    }
    if (!ranges.empty() && range.first <= ranges.back().end) {
      ranges.back().end = std::max(ranges.back().end, range.end);
    } else {
      ranges.push_back(range);
    }
  }
  while (ranges.size() > kDamagedRangesMax) {
    std::size_t nearest = 1;
    for (std::size_t i = 2; i < ranges.size(); ++i) {
      if (ranges[i].first - ranges[i - 1].end < ranges[nearest].first - ranges[nearest - 1].end) {
        nearest = i;
      }
    }
    ranges[nearest - 1].end = ranges[nearest].end;
    ranges.erase(ranges.begin() + static_cast<std::ptrdiff_t>(nearest));
  }
  return ranges;
}

class Salvage {
 public:
  Salvage(const TableMeta& meta, int level, const SalvageSetup& setup)
      : meta_(meta), level_(level), setup_(setup) {}

  Result<SalvageOutcome> Run() {
    if (tables().ObjectLostFor(meta_.name).count() > 0 && MayArchiveHaveIt()) {
      return Postponed();
    }
    if (Result<void> opened = Open(); !opened) {
      if (IsTransient(opened.error())) {
        return std::move(opened).error();
      }
      FIRN_TRY(AcceptLoss(opened.error()));
      return SalvageOutcome{.edit = std::nullopt, .unreadable = std::move(opened).error()};
    }
    if (Result<void> written = WriteAll(); !written) {
      for (const VersionEdit::Added& added : edit_.added) {
        static_cast<void>(
            setup_.output.files.Delete(setup_.output.tables.PathOf(added.table.name)));
      }
      if (table_->read_error() && !IsTransient(*table_->read_error())) {
        FIRN_TRY(AcceptLoss(*table_->read_error()));
        return SalvageOutcome{.edit = std::nullopt, .unreadable = table_->read_error()};
      }
      return std::move(written).error();
    }
    edit_.removed.push_back({.level = level_, .table = meta_.name});
    return SalvageOutcome{.edit = std::move(edit_), .unreadable = std::nullopt};
  }

 private:
  const TableDirectory& tables() const { return setup_.output.tables; }

  bool MayArchiveHaveIt() const {
    return tables().PlaceOf(meta_.name) != TablePlace::kLocal &&
           tables().ObjectLostFor(meta_.name) < kObjectPatience;
  }

  Error Postponed() const {
    return {ErrorCode::kUnavailable,
            "table " + Describe(meta_.name) + ": waits for its copy in the archive"};
  }

  // Fails if the damage should be healed instead.
  Result<void> AcceptLoss(const Error& damage) const {
    if (!MayArchiveHaveIt()) {
      return {};
    }
    tables().NoteDamage(meta_.name, damage);
    return Postponed();
  }

  // Reads the properties and the index, which must be intact, and the filter.
  Result<void> Open() {
    FIRN_TRY_ASSIGN(auto file, tables().OpenFile(meta_.name));
    FIRN_TRY_ASSIGN(table_, DamagedTable::Open(std::move(file)));
    FIRN_TRY_ASSIGN(Description description, table_->description());
    description.properties.filter_bits = meta_.properties.filter_bits;
    FIRN_TRY(CheckIdentity(meta_, description.creation, description.properties));
    FIRN_TRY_ASSIGN(const std::string_view bytes, table_->ReadSection(description.index));
    FIRN_TRY_ASSIGN(const TableIndex index, TableIndex::Parse(bytes, description.filter.offset));
    blocks_.resize(index.block_count());
    for (std::uint32_t i = 0; i < index.block_count(); ++i) {
      blocks_[i].extent = index.extent(i);
      blocks_[i].sequence = index.separators().EntryAt(i, blocks_[i].separator).sequence;
    }
    filter_ = table_->ReadSection(description.filter).value_or("");
    return table_->read_error() ? *table_->read_error() : Result<void>();
  }

  Result<void> WriteAll() {
    FIRN_TRY(FindDamagedBlocks());
    std::erase_if(
        blocks_, [this](const BlockInfo& block) { return block.separator < meta_.consumed_below; });
    std::size_t next = 0;
    for (const BlockRange& range : DamagedRanges(blocks_)) {
      FIRN_TRY(WriteIntact({.first = next, .end = range.first}));
      FIRN_TRY(WriteLost(range));
      next = range.end;
    }
    FIRN_TRY(WriteIntact({.first = next, .end = blocks_.size()}));
    return setup_.output.files.SyncDirectory(setup_.directory);
  }

  // Reads every block and notes which are damaged.
  Result<void> FindDamagedBlocks() {
    std::uint64_t intact_entries = 0;
    std::uint64_t damaged_blocks = 0;
    for (std::size_t i = 0; i < blocks_.size(); ++i) {
      BlockInfo& info = blocks_[i];
      FIRN_TRY(PauseAt(i));
      if (Result<Block> block = table_->ReadBlock(info.extent)) {
        info.entries = block->count();
        intact_entries += info.entries;
      } else if (table_->read_error()) {
        return block.error();
      } else {
        FIRN_TRY(AcceptLoss(block.error()));
        info.damage = "block was already corrupt in table " + Describe(meta_.name) + " @" +
                      std::to_string(info.extent.offset) + ": " + block.error().context;
        ++damaged_blocks;
      }
    }
    const std::uint64_t lost =
        meta_.properties.entry_count - std::min(intact_entries, meta_.properties.entry_count);
    for (BlockInfo& info : blocks_) {
      if (!info.damage.empty()) {
        info.entries = std::max<std::uint64_t>(1, lost / damaged_blocks);
      }
    }
    return {};
  }

  Result<void> PauseAt(std::size_t block) const {
    return block % kBlocksBetweenPauses == 0 ? setup_.pause() : Result<void>();
  }

  // Quick blocks could take several times the space.
  TableOutput::Setup DenseLikeInput() const {
    TableOutput::Setup output = setup_.output;
    output.dense.may_pack = meta_.properties.dense.has_packed_pages;
    if (meta_.properties.dense.has_dictionary || output.dense.may_pack) {
      output.dense.has_time = [] { return true; };
    }
    if (table_->phrases() != nullptr) {
      output.dense.phrases = std::make_shared<const PhraseParser>(table_->phrases());
    }
    return output;
  }

  Result<void> WriteIntact(const BlockRange& range) {
    std::uint64_t entries = 0;
    for (std::size_t i = range.first; i < range.end; ++i) {
      entries += blocks_[i].entries;
    }
    if (entries == 0) {
      return {};
    }
    TableOutput output(DenseLikeInput());
    std::string key;
    for (std::size_t i = range.first; i < range.end; ++i) {
      FIRN_TRY(PauseAt(i));
      FIRN_TRY_ASSIGN(const Block block, table_->ReadBlock(blocks_[i].extent));
      for (std::uint32_t at = 0; at < block.count(); ++at) {
        const Entry entry = block.EntryAt(at, key);
        if (entry.key >= meta_.consumed_below) {
          FIRN_TRY(output.begun() ? Result<void>() : output.Begin(level_, entries));
          FIRN_TRY(output.Add(entry));
        }
      }
    }
    if (!output.begun()) {
      return {};
    }
    FIRN_TRY_ASSIGN(std::vector<TableMeta> files, output.Finish());
    for (TableMeta& file : files) {
      edit_.added.push_back({.level = level_, .table = std::move(file)});
    }
    return {};
  }

  // Copies the blocks of `range` into a new table and marks the damaged ones.
  Result<void> WriteLost(const BlockRange& range) {
    const TableName name{.birth_level = level_, .number = setup_.output.versions.NewTableNumber()};
    const std::string path = setup_.output.tables.PathOf(name);
    const std::uint64_t id = Mix64(setup_.output.seed, name.number.value);
    FIRN_TRY_ASSIGN(auto created, setup_.output.files.CreateAppendable(path));
    ProvisionalFile file(setup_.output.files, path, std::move(created));
    Description description{
        .properties = PropertiesOf(range),
        .creation = name.number.value,
        .filter_probes = filter_.empty() ? 0 : table_->description()->filter_probes,
        .filter = {},
        .index = {}};
    FIRN_TRY(CountBlobUses(range, description));
    std::string bytes;
    TableIndexBuilder index;
    for (std::size_t i = range.first; i < range.end; ++i) {
      const BlockInfo& info = blocks_[i];
      FIRN_TRY_ASSIGN(const BlockExtent extent, StoreBlock(info, id, bytes));
      index.Add(extent, {.key = info.separator, .sequence = info.sequence, .value = {}},
                info.separator);
    }
    description.filter = StoreSection(filter_, id, bytes);
    std::string section;
    index.Finish(section);
    description.index = StoreSection(section, id, bytes);
    section.clear();
    table_format::PutDescription(section, description);
    const table_format::Extent properties = StoreSection(section, id, bytes);
    constexpr std::uint32_t kRecoded = table_format::kDictionary | table_format::kPackedPages;
    table_format::PutFooter(bytes,
                            {.table_id = id,
                             .features = table_->footer().features & ~kRecoded,
                             .properties = properties},
                            bytes.size());
    FIRN_TRY(file.Append(bytes));
    FIRN_TRY(file.Keep());
    description.properties.file_bytes = bytes.size();
    edit_.added.push_back(
        {.level = level_,
         .table = {.name = name,
                   .properties = std::move(description.properties),
                   .holds_operands = meta_.holds_operands,
                   // The first block is copied with any consumed keys.
                   .consumed_below = range.first == 0 ? meta_.consumed_below : ""}});
    return {};
  }

  // The intact blocks of a lost range stay readable, and so must the values that they reference.
  Result<void> CountBlobUses(const BlockRange& range, Description& description) {
    BlobCensus census;
    std::string key;
    for (std::size_t i = range.first; i < range.end && !meta_.properties.blob_uses.empty(); ++i) {
      if (blocks_[i].damage.empty()) {
        FIRN_TRY_ASSIGN(const Block block, table_->ReadBlock(blocks_[i].extent));
        for (std::uint32_t at = 0; at < block.count(); ++at) {
          FIRN_TRY(census.Add(block.EntryAt(at, key)));
        }
      }
    }
    census.MoveTo(description);
    return {};
  }

  // Appends a block. A damaged block is prefixed with its error message.
  Result<BlockExtent> StoreBlock(const BlockInfo& info, std::uint64_t id, std::string& bytes) {
    FIRN_TRY_ASSIGN(const std::string_view stored,
                    table_->ReadBytes(info.extent.offset, info.extent.stored_bytes));
    const std::size_t start = bytes.size();
    BlockExtent extent{.offset = start, .stored_bytes = 0, .raw_bytes = info.extent.raw_bytes};
    const std::string_view content = stored.substr(0, stored.size() - kTrailerBytes);
    auto codec = static_cast<Codec>(stored[content.size()]);
    // The new table has no dictionary, and its properties announce no pages.
    if (info.damage.empty() && (NeedsDictionary(codec) || IsPage(codec))) {
      FIRN_TRY_ASSIGN(const std::string_view raw, table_->ReadUncompressed(info.extent));
      std::string packed(raw.size() - 1, '\0');
      const Compressed quick = Compressor().Compress(raw, packed, {Compression::kLz4});
      codec = quick.codec;
      bytes.append(codec == Codec::kNone ? raw : std::string_view(packed).substr(0, quick.bytes));
    } else if (info.damage.empty()) {
      bytes.append(content);
    } else {
      codec = Codec::kLost;
      bytes.append(info.damage).push_back('\0');
      if (stored.size() <= block_format::kBlockBytesMax / 2) {
        bytes.append(stored);
      }
      // raw_bytes must exceed the stored size, or the block would be treated as uncompressed.
      extent.raw_bytes = static_cast<std::uint32_t>(bytes.size() - start + 1);
    }
    table_format::PutTrailer(bytes, start, codec, {id, start});
    extent.stored_bytes = static_cast<std::uint32_t>(bytes.size() - start);
    return extent;
  }

  static table_format::Extent StoreSection(std::string_view content, std::uint64_t id,
                                           std::string& bytes) {
    const std::size_t start = bytes.size();
    bytes.append(content);
    table_format::PutTrailer(bytes, start, Codec::kNone, {id, start});
    return {.offset = start, .stored_bytes = bytes.size() - start};
  }

  // HoldsLostBlocks (damage.h) recognizes the table by these properties.
  TableProperties PropertiesOf(const BlockRange& range) const {
    TableProperties properties{.block_count = range.end - range.first,
                               .filter_bits = filter_.size() * 8,
                               .smallest_sequence = meta_.properties.smallest_sequence,
                               .largest_sequence = meta_.properties.largest_sequence,
                               .smallest_key = meta_.properties.smallest_key,
                               .largest_key = blocks_[range.end - 1].separator};
    for (std::size_t i = range.first; i < range.end; ++i) {
      properties.entry_count += blocks_[i].entries;
    }
    if (range.first > 0) {
      // The smallest key after the previous block.
      properties.smallest_key = blocks_[range.first - 1].separator + '\0';
    }
    if (properties.largest_key.empty()) {
      properties.tombstone_count = properties.entry_count + 1;
    }
    return properties;
  }

  const TableMeta& meta_;
  const int level_;
  const SalvageSetup& setup_;
  std::unique_ptr<DamagedTable> table_;
  std::vector<BlockInfo> blocks_;
  std::string filter_;  // Empty if damaged; an empty filter matches every key.
  VersionEdit edit_;
};

}  // namespace

Result<SalvageOutcome> SalvageTable(const TableMeta& table, int level, const SalvageSetup& setup) {
  return Salvage(table, level, setup).Run();
}

}  // namespace firn
