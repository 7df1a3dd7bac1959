// SPDX-License-Identifier: Apache-2.0
#include "db/repair_tables.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "db/format/operand.h"
#include "db/version/version_set.h"
#include "sstable/block.h"
#include "sstable/block_cache.h"
#include "sstable/table_format.h"

namespace firn {

// --- Reading damaged tables.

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

// Blocks are contiguous, so each extent validates the previous one. An extent that does not fit is
// damaged, and is reconstructed from its neighbours.
class ExtentWalk {
 public:
  // `data_end`: where the last block ends; 0 when that is not known.
  explicit ExtentWalk(std::uint64_t data_end) : begin_(data_end) {}

  // Adds the next extent, walking backward. Returns whether to continue.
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

  // Returns the extents in file order, or none if the walk did not reach offset 0.
  std::vector<BlockExtent> Finish() && {
    if (!came_to_start_) {
      return {};
    }
    std::ranges::reverse(extents_);
    return std::move(extents_);
  }

 private:
  std::vector<BlockExtent> extents_;
  std::uint64_t begin_;  // Offset of the last extent accepted; 0 if unknown.
  bool came_to_start_ = false;
  bool is_damaged_ = false;  // The last extent did not fit.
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

// --- Combining tables.

namespace {

constexpr std::uint64_t kTableBytes = std::uint64_t{64} << 20;
constexpr std::uint64_t kReadMemoryBytes = std::uint64_t{32} << 20;  // Shared by all runs.
constexpr std::uint64_t kReadBytesMin = std::uint64_t{16} << 10;
constexpr std::uint64_t kEntriesBetweenCalls = 4096;

// Tables in key order that share no key.
class Run {
 public:
  explicit Run(MergeInput first) { Append(std::move(first)); }

  bool MayTake(const MergeInput& input) const {
    return !inputs_.back().largest_key.empty() && inputs_.back().largest_key < input.smallest_key;
  }
  void Append(MergeInput input) { inputs_.push_back(std::move(input)); }

  Result<void> Start(const MergeSetup& setup, std::uint64_t read_bytes) {
    setup_ = &setup;
    read_bytes_ = read_bytes;
    return OpenNext();
  }
  bool valid() const { return remains_ != nullptr; }
  const Entry& entry() const { return remains_->entry(); }
  Result<void> Next() {
    FIRN_TRY(remains_->Next());
    return remains_->valid() ? Result<void>() : OpenNext();
  }

 private:
  Result<void> OpenNext() {
    do {
      if (remains_ != nullptr) {
        setup_->on_read(inputs_[next_ - 1].path, *remains_);
        remains_.reset();
      }
      if (next_ == inputs_.size()) {
        return {};
      }
      const MergeInput& input = inputs_[next_++];
      FIRN_TRY_ASSIGN(remains_, TableRemains::Open(*input.files, input.path, read_bytes_));
    } while (!remains_->valid());
    return {};
  }

  const MergeSetup* setup_ = nullptr;
  std::uint64_t read_bytes_ = 0;
  std::vector<MergeInput> inputs_;
  std::size_t next_ = 0;
  std::unique_ptr<TableRemains> remains_;
};

std::vector<std::unique_ptr<Run>> RunsOf(std::vector<MergeInput> inputs) {
  std::ranges::sort(inputs, {}, &MergeInput::smallest_key);
  std::vector<std::unique_ptr<Run>> runs;
  for (MergeInput& input : inputs) {
    const auto free =
        std::ranges::find_if(runs, [&input](const auto& run) { return run->MayTake(input); });
    if (free != runs.end()) {
      (*free)->Append(std::move(input));
    } else {
      runs.push_back(std::make_unique<Run>(std::move(input)));
    }
  }
  return runs;
}

// Returns the oldest sequence that the entry subsumes. A value subsumes all earlier ones.
SequenceNumber FirstIn(const Entry& entry) {
  return entry.kind == Kind::kMerge ? FirstOf(entry.value, entry.sequence) : SequenceNumber{};
}

// Heap comparator for entry order. A write may appear both as an operand and, in a later table,
// folded with older versions. The folded entry sorts first.
bool ComesLater(const std::unique_ptr<Run>& a, const std::unique_ptr<Run>& b) {
  const Entry& left = a->entry();
  const Entry& right = b->entry();
  const int order = left.key.compare(right.key);
  if (order != 0) {
    return order > 0;
  }
  return left.sequence != right.sequence ? left.sequence < right.sequence
                                         : FirstIn(left) > FirstIn(right);
}

class Outputs {
 public:
  explicit Outputs(const MergeSetup& setup) : setup_(setup), next_(setup.next) {}

  Result<void> Add(const Entry& entry) {
    const bool is_new_key = std::exchange(last_key_, std::string(entry.key)) != entry.key;
    if (writer_ != nullptr && is_new_key && writer_->estimated_file_bytes() >= kTableBytes) {
      FIRN_TRY(End());
    }
    if (writer_ == nullptr) {
      name_ = {.birth_level = setup_.level, .number = std::exchange(next_, next_.Next())};
      FIRN_TRY_ASSIGN(writer_, setup_.output.BeginTable(name_));
    }
    return writer_->Add(entry);
  }

  Result<void> End() {
    if (writer_ != nullptr) {
      FIRN_TRY_ASSIGN(TableProperties properties, writer_->Finish());
      tables_.push_back({.name = name_,
                         .properties = std::move(properties),
                         .half_expired_at = writer_->half_expired_at(),
                         .holds_operands = writer_->holds_operands()});
      writer_.reset();
    }
    return {};
  }

  std::vector<TableMeta> Take() && { return std::move(tables_); }

 private:
  const MergeSetup& setup_;
  TableNumber next_;
  TableName name_;
  std::unique_ptr<TableWriter> writer_;
  std::string last_key_;
  std::vector<TableMeta> tables_;
};

}  // namespace

// All data is included, so tombstones are applied and then dropped.
Result<std::vector<TableMeta>> MergeRemains(std::vector<MergeInput> inputs,
                                            const MergeSetup& setup) {
  std::vector<std::unique_ptr<Run>> runs = RunsOf(std::move(inputs));
  const std::uint64_t read_bytes =
      std::clamp(kReadMemoryBytes / std::max<std::uint64_t>(1, runs.size()), kReadBytesMin,
                 TableRemains::kReadBytes);
  for (const auto& run : runs) {
    FIRN_TRY(run->Start(setup, read_bytes));
  }
  std::erase_if(runs, [](const auto& run) { return !run->valid(); });
  std::ranges::make_heap(runs, ComesLater);
  Outputs outputs(setup);
  std::optional<std::string> last_key;
  SequenceNumber first_done;  // The key's entries so far subsume versions from here on.
  std::uint64_t bytes = 0;
  for (std::uint64_t count = 1; !runs.empty(); ++count) {
    std::ranges::pop_heap(runs, ComesLater);
    Run& first = *runs.back();
    const Entry& entry = first.entry();
    const bool is_new_key = entry.key != last_key;
    if (is_new_key) {
      last_key.emplace(entry.key);
    }
    if (is_new_key || entry.sequence < first_done) {
      first_done = FirstIn(entry);
      if (entry.kind != Kind::kDelete) {
        FIRN_TRY(outputs.Add(entry));
      }
    }
    bytes += entry.key.size() + entry.value.size();
    FIRN_TRY(first.Next());
    if (first.valid()) {
      std::ranges::push_heap(runs, ComesLater);
    } else {
      runs.pop_back();
    }
    if (count % kEntriesBetweenCalls == 0) {
      FIRN_TRY(setup.on_progress(std::exchange(bytes, 0)));
    }
  }
  FIRN_TRY(outputs.End());
  return std::move(outputs).Take();
}

// --- Repair output.

namespace {

// Nothing is read twice, but an open table requires a cache.
constexpr std::size_t kOutputCacheBytes = std::size_t{1} << 20;

constexpr std::string_view kMark =
    "firn repair was writing a database here and did not come to its end.\n"
    "Delete this directory, then run it again.\n";

}  // namespace

RepairOutput::RepairOutput(std::shared_ptr<FileSystem> files, std::string directory,
                           std::uint64_t seed)
    : files_(std::move(files)),
      directory_(std::move(directory)),
      seed_(seed),
      tables_(std::make_shared<TableDirectory>(files_, directory_,
                                               std::make_shared<BlockCache>(kOutputCacheBytes))) {}

Result<std::unique_ptr<RepairOutput>> RepairOutput::Create(std::shared_ptr<FileSystem> files,
                                                           std::string directory,
                                                           std::uint64_t seed) {
  const Result<std::vector<std::string>> names = files->List(directory);
  if (names && !names->empty()) {
    return Error{ErrorCode::kAlreadyExists,
                 directory + ": a repair needs a new or an empty directory, this one holds " +
                     names->front()};
  }
  if (!names && names.error().code != ErrorCode::kNotFound) {
    return names.error();
  }
  std::unique_ptr<RepairOutput> output(
      new RepairOutput(std::move(files), std::move(directory), seed));
  if (!names) {
    FIRN_TRY(output->files_->CreateDirectory(output->directory_));
    output->made_directory_ = true;
  }
  FIRN_TRY_ASSIGN(const auto mark, output->files_->CreateAppendable(output->MarkPath()));
  FIRN_TRY(mark->Append(kMark));
  FIRN_TRY(mark->Sync());
  FIRN_TRY(mark->Close());
  FIRN_TRY(output->files_->SyncDirectory(output->directory_));
  return output;
}

// The directory started empty, so all its files are ours. Deletes the marker last.
RepairOutput::~RepairOutput() {
  if (finished_) {
    return;
  }
  if (const Result<std::vector<std::string>> names = files_->List(directory_)) {
    for (const std::string& name : *names) {
      if (name != kUnfinishedRepairFileName) {
        static_cast<void>(files_->Delete(JoinPath(directory_, name)));
      }
    }
  }
  static_cast<void>(files_->Delete(MarkPath()));
  if (made_directory_) {
    static_cast<void>(files_->DeleteDirectory(directory_));
  }
}

Result<std::unique_ptr<TableWriter>> RepairOutput::BeginTable(const TableName& name) {
  return TableWriter::Create({.files = *files_,
                              .path = PathOf(name),
                              .table_id = Mix64(seed_, name.number.value),
                              .creation = name.number.value});
}

Result<void> RepairOutput::Verify(const TableMeta& meta) const {
  const TableFile file(meta, tables_);
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Table> table, file.Open());
  FIRN_TRY(table->Verify());
  return {};
}

Result<void> RepairOutput::Finish(const VersionEdit& edit) {
  FIRN_TRY(files_->SyncDirectory(directory_));
  const auto versions = VersionSet::Fresh(files_, directory_, tables_);
  FIRN_TRY(versions->StartManifestFrom(edit));
  finished_ = true;
  static_cast<void>(files_->Delete(MarkPath()));  // The marker is ignored once SUPER exists.
  return files_->SyncDirectory(directory_);
}

}  // namespace firn
