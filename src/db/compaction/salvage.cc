// SPDX-License-Identifier: Apache-2.0
#include "db/compaction/salvage.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "env/file_system.h"
#include "sstable/block.h"
#include "sstable/table_format.h"
#include "sstable/table_index.h"

namespace firn {

using block_format::kSlackBytes;
using table_format::BlockExtent;
using table_format::Description;
using table_format::Footer;
using table_format::kTrailerBytes;

namespace {

constexpr std::size_t kBlocksBetweenPauses = 64;
// Each stretch becomes a permanent table. Beyond this limit, the closest stretches are joined.
constexpr std::size_t kStretchesMax = 8;

struct BlockPlace {
  BlockExtent extent;
  // At or after the last entry, and before the first of the next block.
  std::string separator;
  SequenceNumber sequence;  // Nonzero if versions of `separator` continue in the next block.
  std::uint64_t entries = 0;
  std::string damage;  // Empty for an intact block.
};

// Reads a table without trusting any part of it.
class DamagedTable {
 public:
  static Result<DamagedTable> Open(FileSystem& files, const std::string& path,
                                   const TableMeta& meta);

  const std::string& name() const { return name_; }
  // The last read error, if any.
  const std::optional<Error>& refusal() const { return refusal_; }
  std::vector<BlockPlace>& blocks() { return blocks_; }
  const std::vector<BlockPlace>& blocks() const { return blocks_; }
  const std::string& filter() const { return filter_; }
  std::uint32_t features() const { return footer_.features; }
  std::uint32_t filter_probes() const { return filter_.empty() ? 0 : description_.filter_probes; }

  // Fills `bytes` with the block as it is stored. kIo.
  Result<void> ReadStored(const BlockPlace& place, std::string& bytes) const;
  // Decompresses `stored` into `scratch`. kCorruption.
  Result<Block> Unpack(const BlockPlace& place, std::string_view stored,
                       std::string& scratch) const;

 private:
  // Pads a short read with zeros.
  Result<void> ReadAt(std::uint64_t offset, std::uint64_t length, std::string& bytes) const;
  Result<std::string> ReadSection(const table_format::Extent& extent) const;
  Result<void> CheckIdentity(const TableMeta& meta) const;
  Result<void> TakeIndex();

  std::string name_;
  std::unique_ptr<ReadableFile> file_;
  Footer footer_;
  Description description_;
  std::string filter_;  // Empty if damaged; an empty filter matches every key.
  std::vector<BlockPlace> blocks_;
  mutable std::optional<Error> refusal_;
};

Result<void> DamagedTable::ReadAt(std::uint64_t offset, std::uint64_t length,
                                  std::string& bytes) const {
  bytes.resize(static_cast<std::size_t>(length));
  const Result<std::size_t> got = file_->Read(offset, bytes);
  if (!got) {
    refusal_ = got.error();
    return got.error();
  }
  std::fill(bytes.begin() + static_cast<std::ptrdiff_t>(*got), bytes.end(), '\0');
  return {};
}

Result<std::string> DamagedTable::ReadSection(const table_format::Extent& extent) const {
  std::string bytes;
  FIRN_TRY(ReadAt(extent.offset, extent.stored_bytes, bytes));
  FIRN_TRY(table_format::CheckTrailer(bytes, footer_.table_id, extent.offset));
  bytes.resize(bytes.size() - kTrailerBytes);
  return bytes;
}

Result<DamagedTable> DamagedTable::Open(FileSystem& files, const std::string& path,
                                        const TableMeta& meta) {
  DamagedTable table;
  table.name_ = Describe(meta.name);
  FIRN_TRY_ASSIGN(table.file_, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t file_bytes, table.file_->Size());
  if (file_bytes != meta.bytes()) {
    return Error{ErrorCode::kCorruption, "table " + table.name_ + ": " +
                                             std::to_string(file_bytes) + " bytes want " +
                                             std::to_string(meta.bytes())};
  }
  const std::uint64_t footer_at = file_bytes - table_format::kFooterBytes;
  std::string bytes;
  FIRN_TRY(table.ReadAt(footer_at, table_format::kFooterBytes, bytes));
  FIRN_TRY_ASSIGN(table.footer_, table_format::ParseFooter(bytes, footer_at));
  FIRN_TRY_ASSIGN(bytes, table.ReadSection(table.footer_.properties));
  FIRN_TRY_ASSIGN(table.description_, table_format::ParseDescription(bytes));
  FIRN_TRY(table.CheckIdentity(meta));
  FIRN_TRY(table.TakeIndex());
  Result<std::string> filter = table.ReadSection(table.description_.filter);
  if (filter) {
    table.filter_ = *std::move(filter);
  } else if (filter.error().code != ErrorCode::kCorruption) {
    return std::move(filter).error();
  }
  return table;
}

// Checksums do not detect a table stored under another table's name.
Result<void> DamagedTable::CheckIdentity(const TableMeta& meta) const {
  TableProperties found = description_.properties;
  found.filter_bits = meta.properties.filter_bits;
  found.file_bytes = meta.properties.file_bytes;
  if (description_.creation == meta.name.number.value && found == meta.properties) {
    return {};
  }
  return Error{ErrorCode::kCorruption, "table " + name_ + ": not the one that the manifest means"};
}

Result<void> DamagedTable::TakeIndex() {
  FIRN_TRY_ASSIGN(std::string bytes, ReadSection(description_.index));
  FIRN_TRY(TableIndex::Parse(bytes, description_.filter.offset));  // Validates the extents.
  const std::size_t size = bytes.size();
  bytes.resize(size + kSlackBytes);
  FIRN_TRY_ASSIGN(const Block index, Block::Parse(std::string_view(bytes).substr(0, size)));
  blocks_.resize(index.count());
  for (std::uint32_t i = 0; i < index.count(); ++i) {
    const char* value = index.value(i).data();
    BlockPlace& place = blocks_[i];
    place.extent = {.offset = LoadLittle<std::uint64_t>(value),
                    .stored_bytes = LoadLittle<std::uint32_t>(value + 8),
                    .raw_bytes = LoadLittle<std::uint32_t>(value + 12)};
    place.sequence = index.sequence(i);
    place.separator = index.prefix();
    place.separator.resize(index.KeyBytes(i) + kHeadBytes);
    index.StoreSuffix(i, place.separator.data() + index.prefix().size());
    place.separator.resize(index.KeyBytes(i));
  }
  return {};
}

Result<void> DamagedTable::ReadStored(const BlockPlace& place, std::string& bytes) const {
  return ReadAt(place.extent.offset, place.extent.stored_bytes, bytes);
}

Result<Block> DamagedTable::Unpack(const BlockPlace& place, std::string_view stored,
                                   std::string& scratch) const {
  const BlockExtent& extent = place.extent;
  FIRN_TRY_ASSIGN(const Codec codec,
                  table_format::CheckTrailer(stored, footer_.table_id, extent.offset));
  const std::string_view content = stored.substr(0, stored.size() - kTrailerBytes);
  scratch.assign(std::size_t{extent.raw_bytes} + kSlackBytes, '\0');
  if (codec == Codec::kNone && content.size() == extent.raw_bytes) {
    content.copy(scratch.data(), content.size());
  } else {
    FIRN_TRY(Decompress(codec, content, std::span(scratch).first(extent.raw_bytes)));
  }
  FIRN_TRY_ASSIGN(const Block block,
                  Block::Parse(std::string_view(scratch).substr(0, extent.raw_bytes)));
  if (block.count() == 0) {
    return Error{ErrorCode::kCorruption, "block without entries"};
  }
  return block;
}

// Blocks in [first, end).
struct Stretch {
  std::size_t first;
  std::size_t end;
};

// Returns at most kStretchesMax stretches that cover all damaged blocks without splitting a key.
std::vector<Stretch> DamagedStretches(const std::vector<BlockPlace>& blocks) {
  const auto key_goes_on = [&blocks](std::size_t i) { return blocks[i].sequence.value != 0; };
  std::vector<Stretch> stretches;
  for (std::size_t i = 0; i < blocks.size(); ++i) {
    if (blocks[i].damage.empty()) {
      continue;
    }
    Stretch stretch{.first = i, .end = i + 1};
    while (stretch.first > 0 && key_goes_on(stretch.first - 1)) {
      --stretch.first;
    }
    while (stretch.end < blocks.size() && key_goes_on(stretch.end - 1)) {
      ++stretch.end;
    }
    if (!stretches.empty() && stretch.first <= stretches.back().end) {
      stretches.back().end = std::max(stretches.back().end, stretch.end);
    } else {
      stretches.push_back(stretch);
    }
  }
  while (stretches.size() > kStretchesMax) {
    std::size_t nearest = 1;
    for (std::size_t i = 2; i < stretches.size(); ++i) {
      if (stretches[i].first - stretches[i - 1].end <
          stretches[nearest].first - stretches[nearest - 1].end) {
        nearest = i;
      }
    }
    stretches[nearest - 1].end = stretches[nearest].end;
    stretches.erase(stretches.begin() + static_cast<std::ptrdiff_t>(nearest));
  }
  return stretches;
}

class Salvage {
 public:
  Salvage(const TableMeta& meta, int level, const SalvageSetup& setup, DamagedTable table)
      : meta_(meta), level_(level), setup_(setup), table_(std::move(table)) {}

  Result<SalvageOutcome> Run() {
    if (Result<void> written = WriteAll(); !written) {
      for (const VersionEdit::Added& added : edit_.added) {
        static_cast<void>(
            setup_.output.files.Delete(setup_.output.tables.PathOf(added.table.name)));
      }
      if (table_.refusal()) {
        return SalvageOutcome{.edit = std::nullopt, .unreadable = table_.refusal()};
      }
      return std::move(written).error();
    }
    edit_.removed.push_back({.level = level_, .table = meta_.name});
    return SalvageOutcome{.edit = std::move(edit_), .unreadable = std::nullopt};
  }

 private:
  Result<void> WriteAll() {
    FIRN_TRY(Examine());
    std::size_t next = 0;
    for (const Stretch& stretch : DamagedStretches(table_.blocks())) {
      FIRN_TRY(WriteIntact({.first = next, .end = stretch.first}));
      FIRN_TRY(WriteLost(stretch));
      next = stretch.end;
    }
    FIRN_TRY(WriteIntact({.first = next, .end = table_.blocks().size()}));
    return setup_.output.files.SyncDirectory(setup_.directory);
  }

  // Reads every block and notes which are damaged.
  Result<void> Examine() {
    std::uint64_t intact_entries = 0;
    std::uint64_t damaged_blocks = 0;
    for (std::size_t i = 0; i < table_.blocks().size(); ++i) {
      BlockPlace& place = table_.blocks()[i];
      FIRN_TRY(PauseAt(i));
      FIRN_TRY(table_.ReadStored(place, stored_));
      if (Result<Block> block = table_.Unpack(place, stored_, scratch_)) {
        place.entries = block->count();
        intact_entries += place.entries;
      } else {
        place.damage = "damaged since it was part of table " + table_.name() + " @" +
                       std::to_string(place.extent.offset) + ": " + block.error().context;
        ++damaged_blocks;
      }
    }
    const std::uint64_t lost =
        meta_.properties.entry_count - std::min(intact_entries, meta_.properties.entry_count);
    for (BlockPlace& place : table_.blocks()) {
      if (!place.damage.empty()) {
        place.entries = std::max<std::uint64_t>(1, lost / damaged_blocks);
      }
    }
    return {};
  }

  Result<void> PauseAt(std::size_t block) const {
    return block % kBlocksBetweenPauses == 0 ? setup_.pause() : Result<void>();
  }

  Result<void> WriteIntact(const Stretch& stretch) {
    std::uint64_t entries = 0;
    for (std::size_t i = stretch.first; i < stretch.end; ++i) {
      entries += table_.blocks()[i].entries;
    }
    if (entries == 0) {
      return {};
    }
    TableOutput output(setup_.output);
    FIRN_TRY(output.Begin(level_, entries));
    std::string key;
    for (std::size_t i = stretch.first; i < stretch.end; ++i) {
      FIRN_TRY(PauseAt(i));
      FIRN_TRY(table_.ReadStored(table_.blocks()[i], stored_));
      FIRN_TRY_ASSIGN(const Block block, table_.Unpack(table_.blocks()[i], stored_, scratch_));
      const std::string_view prefix = block.prefix();
      for (std::uint32_t at = 0; at < block.count(); ++at) {
        key.assign(prefix);
        key.resize(block.KeyBytes(at) + kHeadBytes);
        block.StoreSuffix(at, key.data() + prefix.size());
        FIRN_TRY(output.Add({.key = std::string_view(key).substr(0, block.KeyBytes(at)),
                             .sequence = block.sequence(at),
                             .kind = block.kind(at),
                             .value = block.value(at)}));
      }
    }
    FIRN_TRY_ASSIGN(TableMeta table, output.Finish());
    edit_.added.push_back({.level = level_, .table = std::move(table)});
    return {};
  }

  // Copies the blocks of `stretch` into a new table and marks the damaged ones.
  Result<void> WriteLost(const Stretch& stretch) {
    const TableName name{.birth_level = level_, .number = setup_.output.versions.NewTableNumber()};
    const std::string path = setup_.output.tables.PathOf(name);
    const std::uint64_t id = Mix64(setup_.output.seed, name.number.value);
    FIRN_TRY_ASSIGN(auto created, setup_.output.files.CreateAppendable(path));
    ProvisionalFile file(setup_.output.files, path, std::move(created));
    Description description{.properties = PropertiesOf(stretch),
                            .creation = name.number.value,
                            .filter_probes = table_.filter_probes(),
                            .filter = {},
                            .index = {}};
    std::string bytes;
    TableIndexBuilder index;
    for (std::size_t i = stretch.first; i < stretch.end; ++i) {
      const BlockPlace& place = table_.blocks()[i];
      FIRN_TRY(table_.ReadStored(place, stored_));
      const BlockExtent extent = StoreBlock(place, id, bytes);
      index.Add(extent, {.key = place.separator, .sequence = place.sequence, .value = {}},
                place.separator);
    }
    description.filter = StoreSection(table_.filter(), id, bytes);
    std::string section;
    index.Finish(section);
    description.index = StoreSection(section, id, bytes);
    section.clear();
    table_format::PutDescription(section, description);
    const table_format::Extent properties = StoreSection(section, id, bytes);
    table_format::PutFooter(
        bytes, {.table_id = id, .features = table_.features(), .properties = properties},
        bytes.size());
    FIRN_TRY(file.Append(bytes));
    FIRN_TRY(file.Keep());
    description.properties.file_bytes = bytes.size();
    edit_.added.push_back({.level = level_,
                           .table = {.name = name,
                                     .properties = std::move(description.properties),
                                     .holds_operands = meta_.holds_operands}});
    return {};
  }

  // Appends the block in stored_. A damaged block is prefixed with its error message.
  BlockExtent StoreBlock(const BlockPlace& place, std::uint64_t id, std::string& bytes) const {
    const std::size_t start = bytes.size();
    BlockExtent extent{.offset = start, .stored_bytes = 0, .raw_bytes = place.extent.raw_bytes};
    const std::string_view content =
        std::string_view(stored_).substr(0, stored_.size() - kTrailerBytes);
    auto codec = static_cast<Codec>(stored_[content.size()]);
    if (place.damage.empty()) {
      bytes.append(content);
    } else {
      codec = Codec::kLost;
      bytes.append(place.damage).push_back('\0');
      if (stored_.size() <= block_format::kBlockBytesMax / 2) {
        bytes.append(stored_);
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
  TableProperties PropertiesOf(const Stretch& stretch) const {
    const std::vector<BlockPlace>& blocks = table_.blocks();
    TableProperties properties{.block_count = stretch.end - stretch.first,
                               .filter_bits = table_.filter().size() * 8,
                               .smallest_sequence = meta_.properties.smallest_sequence,
                               .largest_sequence = meta_.properties.largest_sequence,
                               .smallest_key = meta_.properties.smallest_key,
                               .largest_key = blocks[stretch.end - 1].separator};
    for (std::size_t i = stretch.first; i < stretch.end; ++i) {
      properties.entry_count += blocks[i].entries;
    }
    if (stretch.first > 0) {
      // The smallest key after the previous block.
      properties.smallest_key = blocks[stretch.first - 1].separator + '\0';
    }
    if (properties.largest_key.empty()) {
      properties.tombstone_count = properties.entry_count + 1;
    }
    return properties;
  }

  const TableMeta& meta_;
  const int level_;
  const SalvageSetup& setup_;
  DamagedTable table_;
  std::string stored_;
  std::string scratch_;
  VersionEdit edit_;
};

}  // namespace

Result<SalvageOutcome> SalvageTable(const TableMeta& table, int level, const SalvageSetup& setup) {
  Result<DamagedTable> damaged =
      DamagedTable::Open(setup.output.files, setup.output.tables.PathOf(table.name), table);
  if (!damaged) {
    if (damaged.error().code == ErrorCode::kNoSpace) {  // No descriptor is left.
      return std::move(damaged).error();
    }
    return SalvageOutcome{.edit = std::nullopt, .unreadable = std::move(damaged).error()};
  }
  return Salvage(table, level, setup, *std::move(damaged)).Run();
}

}  // namespace firn
