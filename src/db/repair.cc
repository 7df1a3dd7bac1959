// SPDX-License-Identifier: Apache-2.0
#include "db/repair.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "db/directory.h"
#include "db/format/entry.h"
#include "db/format/range_tombstone.h"
#include "db/open.h"
#include "db/repair_tables.h"
#include "db/version/manifest.h"
#include "db/version/version_edit.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "wal/log.h"
#include "wal/log_format.h"
#include "wal/log_salvage.h"
#include "wal/operations.h"

namespace firn {

// --- Finding the live tables.
//
// Infers the live tables of a damaged database from SUPER, the manifests, the log and the file
// names.

struct KnownTables {
  // The live state if is_certain. Otherwise an earlier state, or empty.
  VersionEdit live;
  bool is_certain = false;
  std::string damage;  // Empty if SUPER and the manifest are intact.
  std::optional<CleanEnd> clean_end;
  std::unordered_set<TableNumber> removed;  // Removed by a recovered edit.
};

// Fails with kUnsupported or kIo. Corruption is not an error.
Result<KnownTables> FindKnownTables(FileSystem& files, const std::string& directory,
                                    const DirectoryListing& listing);

namespace {

// The newest edit that a segment of the log knows to be durable.
Result<ManifestPosition> NewestInLog(FileSystem& files, const std::string& directory,
                                     const std::vector<WalNumber>& segments) {
  ManifestPosition newest;
  for (const WalNumber segment : segments) {
    FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(JoinPath(directory, WalFileName(segment))));
    std::string bytes(wal::kSegmentHeaderBytes, '\0');
    FIRN_TRY_ASSIGN(const std::size_t got, file->Read(0, bytes));
    bytes.resize(got);
    if (const auto header = wal::DecodeSegmentHeader(bytes)) {
      newest = std::max(newest, header->durable_manifest);
    }
  }
  return newest;
}

struct FoundManifest {
  ManifestPosition position;
  std::vector<VersionEdit> edits;
};

// Returns the newest manifest with at least one intact edit.
Result<std::optional<FoundManifest>> NewestManifest(FileSystem& files, const std::string& directory,
                                                    std::vector<ManifestNumber> numbers) {
  std::ranges::sort(numbers, std::greater());
  for (const ManifestNumber number : numbers) {
    FIRN_TRY_ASSIGN(const std::string bytes,
                    ReadWholeFile(files, JoinPath(directory, ManifestFileName(number))));
    Result<ManifestContent> content = ParseManifest(bytes, number);
    if (!content && content.error().code == ErrorCode::kUnsupported) {
      return std::move(content).error();
    }
    if (content && !content->edits.empty()) {
      return std::optional(
          FoundManifest{{number, content->edits.size()}, std::move(content->edits)});
    }
  }
  return std::optional<FoundManifest>();
}

// Returns the numbers of all tables that the edits add, and collects the deleted ones in `removed`.
std::unordered_set<TableNumber> Mentioned(const std::vector<VersionEdit>& edits,
                                          std::unordered_set<TableNumber>& removed) {
  std::unordered_set<TableNumber> mentioned;
  for (const VersionEdit& edit : edits) {
    for (const VersionEdit::Removed& gone : edit.removed) {
      removed.insert(gone.table.number);
    }
    for (const VersionEdit::Added& added : edit.added) {
      removed.erase(added.table.name.number);  // Moved.
      mentioned.insert(added.table.name.number);
    }
  }
  return mentioned;
}

// Whether the files match the result of the edits. Without SUPER, this is the only evidence that no
// trailing edits are missing.
bool Agrees(const VersionEdit& live, const std::unordered_set<TableNumber>& mentioned,
            const std::vector<TableName>& files) {
  std::unordered_set<TableNumber> present;
  for (const TableName& table : files) {
    present.insert(table.number);
  }
  return std::ranges::all_of(present,
                             [&](TableNumber table) { return mentioned.contains(table); }) &&
         std::ranges::all_of(live.added, [&](const VersionEdit::Added& added) {
           return present.contains(added.table.name.number);
         });
}

}  // namespace

Result<KnownTables> FindKnownTables(FileSystem& files, const std::string& directory,
                                    const DirectoryListing& listing) {
  KnownTables known;
  std::optional<FoundManifest> found;
  const Result<SuperSlot> super = Superblock::Read(files, directory);
  if (super) {
    known.clean_end = super->clean_end;
    Result<ManifestContent> content = ReadManifest(files, directory, super->durable);
    if (content) {
      found = {{super->durable.manifest, content->edits.size()}, std::move(content->edits)};
    } else if (content.error().code != ErrorCode::kCorruption) {
      return std::move(content).error();
    } else {
      known.damage = content.error().context;
    }
  } else if (super.error().code == ErrorCode::kNotFound) {
    known.damage = JoinPath(directory, kSuperFileName) + ": missing";
  } else if (super.error().code == ErrorCode::kCorruption) {
    known.damage = super.error().context;
  } else {
    return super.error();
  }
  const bool from_super = found.has_value();
  if (!found) {
    FIRN_TRY_ASSIGN(found, NewestManifest(files, directory, listing.manifests));
  }
  if (!found) {
    return known;
  }
  FIRN_TRY_ASSIGN(const ManifestPosition in_log, NewestInLog(files, directory, listing.segments));
  const std::unordered_set<TableNumber> mentioned = Mentioned(found->edits, known.removed);
  Result<VersionEdit> live = Combine(std::move(found->edits));
  if (!live) {
    known.damage = ManifestFileName(found->position.manifest) + ": " + live.error().context;
    return known;
  }
  known.live = *std::move(live);
  known.is_certain =
      in_log <= found->position && (from_super || Agrees(known.live, mentioned, listing.tables));
  if (known.damage.empty() && !known.is_certain) {
    known.damage = ManifestFileName(found->position.manifest) + ": ends after " +
                   std::to_string(found->position.edit) + " edits, but the log knows of more";
  }
  return known;
}

// --- Converting the log to tables.
//
// Buffers replayed writes, and sorts them into a table when the buffer fills. Keeps each key's
// newest value and the operands above it. Not thread-safe.

class LogTables {
 public:
  // Numbers from `next` on are free. Writes up to `in_tables` are in tables already.
  LogTables(RepairOutput& output, TableNumber next, SequenceNumber in_tables)
      : output_(output), next_(next), last_sequence_(in_tables) {}

  Result<void> Add(const LogRecord& record);
  // Returns the tables, oldest first, with disjoint sequence ranges.
  Result<std::vector<TableMeta>> Finish();

  const RangeHistory& ranges() const { return ranges_; }

  // Includes writes that were already in tables.
  SequenceNumber last_sequence() const { return last_sequence_; }

 private:
  struct Write {
    std::size_t key_at = 0;  // In bytes_; the value follows the key.
    std::uint32_t key_bytes = 0;
    std::uint32_t value_bytes = 0;
    SequenceNumber sequence;
    Kind kind = Kind::kPut;
  };

  std::string_view KeyOf(const Write& write) const {
    return std::string_view(bytes_).substr(write.key_at, write.key_bytes);
  }
  Result<void> WriteTable();

  RepairOutput& output_;
  TableNumber next_;
  SequenceNumber last_sequence_;
  std::string bytes_;
  std::vector<Write> writes_;
  RangeHistory ranges_;
  std::vector<TableMeta> tables_;
};

namespace {

constexpr std::size_t kLogTableBytes = std::size_t{32} << 20;

}  // namespace

Result<void> LogTables::Add(const LogRecord& record) {
  SequenceNumber next = record.first;
  FIRN_TRY(VisitOperations(record.payload, [&](const BatchOperation& operation) -> Result<void> {
    const SequenceNumber sequence = std::exchange(next, next.Next());
    if (sequence <= last_sequence_) {
      return {};
    }
    last_sequence_ = sequence;
    if (operation.kind == Kind::kRangeDelete) {
      ranges_.Add(operation.Tombstone(sequence));
      return {};
    }
    writes_.push_back({.key_at = bytes_.size(),
                       .key_bytes = static_cast<std::uint32_t>(operation.key.size()),
                       .value_bytes = static_cast<std::uint32_t>(operation.value.size()),
                       .sequence = sequence,
                       .kind = operation.kind});
    bytes_.append(operation.key).append(operation.value);
    return {};
  }));
  return bytes_.size() + writes_.size() * sizeof(Write) < kLogTableBytes ? Result<void>()
                                                                         : WriteTable();
}

Result<void> LogTables::WriteTable() {
  if (writes_.empty()) {
    return {};
  }
  std::ranges::sort(writes_, [this](const Write& a, const Write& b) {
    const int order = KeyOf(a).compare(KeyOf(b));
    return order != 0 ? order < 0 : a.sequence > b.sequence;
  });
  const TableName name{.birth_level = 0, .number = std::exchange(next_, next_.Next())};
  FIRN_TRY_ASSIGN(const auto writer, output_.BeginTable(name));
  std::optional<std::string_view> complete_key;  // Older versions of this key are obsolete.
  for (const Write& write : writes_) {
    const std::string_view key = KeyOf(write);
    if (key == complete_key) {
      continue;
    }
    if (write.kind != Kind::kMerge) {
      complete_key = key;
    }
    FIRN_TRY(writer->Add({.key = key,
                          .sequence = write.sequence,
                          .kind = write.kind,
                          .value = std::string_view(bytes_).substr(write.key_at + write.key_bytes,
                                                                   write.value_bytes)}));
  }
  FIRN_TRY_ASSIGN(TableProperties properties, writer->Finish());
  tables_.push_back({.name = name,
                     .properties = std::move(properties),
                     .half_expired_at = writer->half_expired_at(),
                     .holds_operands = writer->holds_operands()});
  writes_.clear();
  bytes_.clear();
  return {};
}

Result<std::vector<TableMeta>> LogTables::Finish() {
  FIRN_TRY(WriteTable());
  return std::move(tables_);
}

// --- Repair.

namespace {

constexpr std::size_t kLossesListedMax = 1000;
constexpr std::size_t kCopyBytes = std::size_t{1} << 20;

// Keeps writers out of the original. A lock failure other than kBusy is taken to mean a read-only
// medium.
Result<std::shared_ptr<const FileLock>> LockOriginal(FileSystem& files, const std::string& from) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(from));
  FIRN_TRY_ASSIGN(const bool has_writer, IsBeingWritten(files, from));
  if (has_writer) {
    return Error{ErrorCode::kBusy, from + ": held by " + DescribeHolder(&files, from)};
  }
  if (!std::ranges::binary_search(names, "LOCK")) {
    return std::shared_ptr<const FileLock>();
  }
  Result<std::unique_ptr<FileLock>> lock = files.Lock(JoinPath(from, "LOCK"));
  if (lock) {
    return std::shared_ptr<const FileLock>(*std::move(lock));
  }
  return lock.error().code == ErrorCode::kBusy
             ? Result<std::shared_ptr<const FileLock>>(std::move(lock).error())
             : std::shared_ptr<const FileLock>();
}

// "after "k1" and before "k7"", as far as the ends are known.
std::string DescribeKeys(const TableGap& gap) {
  const auto quoted = [](const std::string& key) { return "\"" + Printable(key, 64) + "\""; };
  if (gap.after.empty() && gap.before.empty()) {
    return "of unknown keys";
  }
  return (gap.after.empty() ? std::string() : "after " + quoted(gap.after)) +
         (gap.after.empty() || gap.before.empty() ? "" : " and ") +
         (gap.before.empty() ? std::string() : "before " + quoted(gap.before));
}

class Repairer {
 public:
  explicit Repairer(const RepairRequest& request)
      : request_(request), original_(std::make_shared<OriginalFiles>(request.files)) {}

  Result<RepairReport> Run() {
    FIRN_TRY_ASSIGN(lock_, LockOriginal(*request_.files, request_.from));
    FIRN_TRY_ASSIGN(listing_, ListDirectory(*original_, request_.from));
    if (listing_.tables.empty() && listing_.segments.empty() && listing_.manifests.empty()) {
      return Error{ErrorCode::kNotFound, request_.from + ": no database in it"};
    }
    if (listing_.has_repair_mark && !Superblock::Read(*original_, request_.from)) {
      return Error{ErrorCode::kInvalidArgument,
                   request_.from +
                       ": what an interrupted repair left: delete it, and repair the "
                       "original again"};
    }
    FIRN_TRY_ASSIGN(known_, FindKnownTables(*original_, request_.from, listing_));
    FIRN_TRY(SumUp());
    FIRN_TRY_ASSIGN(output_, RepairOutput::Create(request_.files, request_.to, request_.seed));
    FIRN_TRY(known_.is_certain ? TakeKnownTables() : TakeAllTables());
    FIRN_TRY(output_->Finish(edit_));
    for (const VersionEdit::Added& added : edit_.added) {
      ++report_.tables;
      report_.entries += added.table.properties.entry_count;
    }
    return std::move(report_);
  }

 private:
  std::string PathOf(const TableName& name) const {
    return JoinPath(request_.from, Describe(name));
  }

  void Lose(std::string what, std::uint64_t entries = 0) {
    report_.entries_lost += entries;
    if (report_.losses.size() < kLossesListedMax) {
      report_.losses.push_back(std::move(what));
    } else {
      ++report_.losses_not_listed;
    }
  }

  Result<void> Progress(std::uint64_t bytes) {
    bytes_read_ += bytes;
    return request_.on_progress == nullptr
               ? Result<void>()
               : request_.on_progress(std::min(bytes_read_, bytes_in_all_), bytes_in_all_);
  }

  // Totals the input and checks free space up front, rather than failing hours later.
  Result<void> SumUp() {
    largest_number_ = known_.live.next_table.value_or(TableNumber{1});
    for (const TableName& table : listing_.tables) {
      largest_number_ = std::max(largest_number_, table.number);
      FIRN_TRY_ASSIGN(const auto file, original_->OpenReadable(PathOf(table)));
      FIRN_TRY_ASSIGN(const std::uint64_t bytes, file->Size());
      bytes_in_all_ += bytes;
    }
    const std::size_t slash = request_.to.find_last_of('/');
    const std::string parent = slash == std::string::npos ? "." : request_.to.substr(0, slash + 1);
    Result<std::uint64_t> free = request_.files->FreeBytes(request_.to);
    if (!free) {
      free = request_.files->FreeBytes(parent);
    }
    if (known_.is_certain && free && *free < bytes_in_all_) {
      return Error{ErrorCode::kNoSpace, request_.to + ": the tables take " +
                                            std::to_string(bytes_in_all_) + " bytes, " +
                                            std::to_string(*free) + " are free there"};
    }
    return {};
  }

  // Recovers the tables that the manifest lists.
  Result<void> TakeKnownTables() {
    if (!known_.damage.empty()) {
      report_.notes.push_back(known_.damage + "; the manifest and the files agree all the same");
    }
    std::ranges::sort(listing_.tables);
    edit_.last_sequence = known_.live.last_sequence.value_or(SequenceNumber{});
    edit_.applied_index = known_.live.applied_index;
    edit_.replica_state = known_.live.replica_state;
    for (const VersionEdit::Added& added : known_.live.added) {
      if (!added.table.empty()) {
        FIRN_TRY(TakeTable(added));
      }
    }
    FIRN_TRY_ASSIGN(std::vector<TableMeta> newest, TakeLog());
    for (TableMeta& table : newest) {
      edit_.added.push_back({.level = 0, .table = std::move(table)});
    }
    return {};
  }

  Result<void> TakeTable(const VersionEdit::Added& added) {
    if (!std::ranges::binary_search(listing_.tables, added.table.name)) {
      LoseTable(added, "missing");
      return {};
    }
    FIRN_TRY(CopyTable(added.table));
    Result<void> verified = output_->Verify(added.table);
    if (verified) {
      edit_.added.push_back(added);
      return {};
    }
    if (verified.error().code != ErrorCode::kCorruption) {
      return verified;
    }
    FIRN_TRY(output_->files().Delete(output_->PathOf(added.table.name)));
    return TakeRemains(added, verified.error().context);
  }

  Result<void> CopyTable(const TableMeta& table) {
    FIRN_TRY_ASSIGN(const auto from, original_->OpenReadable(PathOf(table.name)));
    FIRN_TRY_ASSIGN(const auto to, output_->files().CreateAppendable(output_->PathOf(table.name)));
    std::string buffer(kCopyBytes, '\0');
    std::uint64_t offset = 0;
    for (std::size_t got = buffer.size(); got == buffer.size(); offset += got) {
      FIRN_TRY_ASSIGN(got, from->Read(offset, buffer));
      from->WillRead(offset + got, buffer.size());
      FIRN_TRY(to->Append(std::string_view(buffer).substr(0, got)));
      FIRN_TRY(Progress(got));
    }
    FIRN_TRY(to->Sync());
    return to->Close();
  }

  // Replaces a damaged table with one built from its intact blocks.
  Result<void> TakeRemains(const VersionEdit::Added& added, const std::string& damage) {
    const TableMeta& meta = added.table;
    Result<std::unique_ptr<TableRemains>> opened =
        TableRemains::Open(*original_, PathOf(meta.name));
    if (!opened && opened.error().code != ErrorCode::kCorruption) {
      return std::move(opened).error();
    }
    if (!opened || IsAnother(**opened, meta)) {
      LoseTable(added, opened ? damage : opened.error().context);
      return {};
    }
    TableRemains& remains = **opened;
    FIRN_TRY_ASSIGN(const auto writer, output_->BeginTable(meta.name));
    for (; remains.valid();) {
      const Entry& entry = remains.entry();
      if (entry.key >= meta.smallest_key() && entry.key <= meta.largest_key()) {
        FIRN_TRY(writer->Add(entry));
      }
      FIRN_TRY(remains.Next());
    }
    const std::uint64_t kept = writer->entry_count();
    if (kept == 0) {
      LoseTable(added, damage);
      return {};
    }
    FIRN_TRY_ASSIGN(TableProperties properties, writer->Finish());
    edit_.added.push_back({.level = added.level,
                           .table = {.name = meta.name,
                                     .properties = std::move(properties),
                                     .half_expired_at = writer->half_expired_at(),
                                     .holds_operands = writer->holds_operands()}});
    const std::uint64_t lost =
        meta.properties.entry_count - std::min(kept, meta.properties.entry_count);
    if (lost == 0) {
      report_.notes.push_back(damage + "; nothing of it is lost");
    }
    LoseGaps(added, remains.gaps(), lost);
    return {};
  }

  // Whether the file holds a different table than its name says.
  static bool IsAnother(const TableRemains& remains, const TableMeta& meta) {
    const auto& description = remains.description();
    return description && description->creation != meta.name.number.value;
  }

  void LoseTable(const VersionEdit::Added& added, const std::string& why) {
    const TableMeta& meta = added.table;
    const TableGap all = {.reason = why,
                          .after = std::string(meta.smallest_key()),
                          .before = std::string(meta.largest_key())};
    Lose(Describe(meta.name) + ": " + why + ": " + std::to_string(meta.properties.entry_count) +
             " entries from \"" + Printable(meta.smallest_key(), 64) + "\" to \"" +
             Printable(meta.largest_key(), 64) + "\" lost" + Consequence(added, all),
         meta.properties.entry_count);
  }

  void LoseGaps(const VersionEdit::Added& added, const std::vector<TableGap>& gaps,
                std::uint64_t entries) {
    if (gaps.empty() && entries > 0) {
      Lose(Describe(added.table.name) + ": " + std::to_string(entries) +
               " entries are not in it, which is another table or an older one",
           entries);
    }
    for (const TableGap& gap : gaps) {
      const std::uint64_t share = entries / gaps.size();
      Lose(Describe(added.table.name) + " @" + std::to_string(gap.offset) + " to " +
               std::to_string(gap.end) + ": " + gap.reason + ": about " +
               std::to_string(std::max<std::uint64_t>(share, 1)) + " entries " + DescribeKeys(gap) +
               " are lost" + Consequence(added, gap),
           share);
    }
  }

  // Warns if an older table overlaps the gap, because hidden entries may reappear.
  std::string Consequence(const VersionEdit::Added& added, const TableGap& gap) const {
    const bool shows_older =
        std::ranges::any_of(known_.live.added, [&](const VersionEdit::Added& other) {
          const bool is_older =
              other.level > added.level || (other.level == 0 && added.level == 0 &&
                                            other.table.name.number < added.table.name.number);
          return is_older && !other.table.empty() &&
                 (gap.before.empty() || other.table.smallest_key() <= gap.before) &&
                 other.table.largest_key() >= gap.after;
        });
    return shows_older ? "; keys there may have an older value, or be back after they were deleted"
                       : "";
  }

  // The live set is unknown, so uses all tables and resolves conflicts by sequence.
  Result<void> TakeAllTables() {
    report_.notes.push_back(
        known_.damage +
        ": which tables count is not known, so all that are there were merged. Keys "
        "that were deleted long ago may be back, and count in what was added to them since");
    std::vector<MergeInput> inputs;
    for (const TableName& table : listing_.tables) {
      if (!known_.removed.contains(table.number)) {
        FIRN_TRY(AddInput(*original_, PathOf(table), inputs));
      }
    }
    const std::size_t tables = inputs.size();
    FIRN_TRY_ASSIGN(const std::vector<TableMeta> newest, TakeLog());
    for (const TableMeta& table : newest) {
      FIRN_TRY(AddInput(output_->files(), output_->PathOf(table.name), inputs));
    }
    if (tables == 0 && newest.empty()) {
      return Error{ErrorCode::kCorruption, request_.from + ": nothing in it can be read"};
    }
    const MergeSetup setup{
        .output = *output_,
        .next = {largest_number_.value + 1 + newest.size()},
        .level = LevelFor(bytes_in_all_),
        .on_read = [this](const std::string& path,
                          const TableRemains& remains) { NoteRead(path, remains); },
        .on_progress = [this](std::uint64_t bytes) { return Progress(bytes); }};
    FIRN_TRY_ASSIGN(std::vector<TableMeta> merged, MergeRemains(std::move(inputs), setup));
    for (TableMeta& table : merged) {
      edit_.last_sequence = std::max(edit_.last_sequence.value_or(SequenceNumber{}),
                                     table.properties.largest_sequence);
      edit_.added.push_back({.level = setup.level, .table = std::move(table)});
    }
    for (const TableMeta& table : newest) {
      FIRN_TRY(output_->files().Delete(output_->PathOf(table.name)));
    }
    return {};
  }

  Result<void> AddInput(FileSystem& files, std::string path, std::vector<MergeInput>& inputs) {
    const auto remains = TableRemains::Open(files, path, 1);
    if (!remains && remains.error().code != ErrorCode::kCorruption) {
      return remains.error();
    }
    if (!remains) {
      Lose(path.substr(path.find_last_of('/') + 1) + ": " + remains.error().context +
           ": nothing of it can be read, if it was ever finished");
      return {};
    }
    if (!(*remains)->valid()) {
      NoteRead(path, **remains);
      return {};
    }
    MergeInput input{.files = &files,
                     .path = std::move(path),
                     .smallest_key = std::string((*remains)->entry().key),
                     .largest_key = {}};
    if (const auto& description = (*remains)->description()) {
      input.largest_key = description->properties.largest_key;
      edit_.last_sequence = std::max(edit_.last_sequence.value_or(SequenceNumber{}),
                                     description->properties.largest_sequence);
    }
    inputs.push_back(std::move(input));
    return {};
  }

  void NoteRead(const std::string& path, const TableRemains& remains) {
    for (const TableGap& gap : remains.gaps()) {
      Lose(path.substr(path.find_last_of('/') + 1) + " @" + std::to_string(gap.offset) + " to " +
           std::to_string(gap.end) + ": " + gap.reason + ": entries " + DescribeKeys(gap) +
           " are lost");
    }
  }

  // Returns the first level that can hold `bytes` with default options.
  static int LevelFor(std::uint64_t bytes) {
    const LevelLimits limits = LimitsOf(Options{});
    int level = 1;
    while (level + 1 < kLevelCount && limits.MaxBytes(level) < bytes) {
      ++level;
    }
    return level;
  }

  // No records follow a torn tail, but they may follow corruption in the unsynced part of the log.
  bool HasRecordsBehindTheEnd(WalNumber min_live) const {
    const Result<SalvagedLog> log =
        SalvageLog(*original_, request_.from, {.min_live = min_live, .in_tables = {}},
                   {.apply = [](const LogRecord&) { return Result<void>(); }});
    return log && std::ranges::any_of(log->gaps,
                                      [](const LogGap& gap) { return gap.writes.value_or(0) > 0; });
  }

  // Converts the unflushed writes in the log to tables, oldest first.
  Result<std::vector<TableMeta>> TakeLog() {
    const SequenceNumber in_tables = known_.is_certain ? *edit_.last_sequence : SequenceNumber{};
    // Without a manifest, assume that missing older segments were obsolete.
    WalNumber min_live = known_.live.min_wal.value_or(WalNumber{});
    if (!known_.is_certain && !listing_.segments.empty()) {
      min_live = std::max(min_live, *std::ranges::min_element(listing_.segments));
    }
    LogTables tables(*output_, largest_number_.Next(), in_tables);
    const auto add = [&tables](const LogRecord& record) { return tables.Add(record); };
    const Result<ReplayReport> whole = ReplayLog(*original_, request_.from, {.min_live = min_live},
                                                 [](const LogRecord&) { return Result<void>(); });
    std::vector<LogGap> gaps;
    const bool is_whole = whole && !HasRecordsBehindTheEnd(min_live);
    if (is_whole) {
      FIRN_TRY(ReplayLog(*original_, request_.from, {.min_live = min_live}, add));
    } else if (whole || whole.error().code == ErrorCode::kCorruption) {
      const LogSalvageRange range{
          .min_live = min_live,
          .in_tables = known_.is_certain ? std::optional(in_tables) : std::nullopt};
      FIRN_TRY_ASSIGN(SalvagedLog log,
                      SalvageLog(*original_, request_.from, range, {.apply = add}));
      gaps = std::move(log.gaps);
      if (gaps.empty() && !whole) {
        report_.notes.push_back(whole.error().context + "; nothing of it is lost");
      }
    } else {
      return whole.error();
    }
    FIRN_TRY_ASSIGN(std::vector<TableMeta> written, tables.Finish());
    edit_.last_sequence =
        std::max(edit_.last_sequence.value_or(SequenceNumber{}), tables.last_sequence());
    edit_.readers = {kSequenceMax};
    edit_.range_tombstones = known_.live.range_tombstones;
    edit_.range_tombstones.Append(RangeSet::Of(tables.ranges().All(), edit_.readers));
    LoseWrites(std::move(gaps));
    return written;
  }

  void LoseWrites(std::vector<LogGap> gaps) {
    const std::uint64_t last = edit_.last_sequence->value;
    if (known_.clean_end && known_.clean_end->last_sequence.value > last) {
      if (gaps.empty() || gaps.back().writes) {
        gaps.push_back({.segment = known_.clean_end->segment,
                        .offset = 0,
                        .reason = "missing or cut short",
                        .writes = std::nullopt});
      }
      gaps.back().writes = known_.clean_end->last_sequence.value - last;
    } else if (known_.clean_end && known_.is_certain && !gaps.empty() && !gaps.back().writes) {
      gaps.pop_back();  // Close recorded no later write, so nothing was lost.
    }
    for (const LogGap& gap : gaps) {
      Lose(Describe(gap) + "; of which keys is not known, and these may have an older value",
           gap.writes.value_or(0));
    }
  }

  const RepairRequest& request_;
  const std::shared_ptr<OriginalFiles> original_;
  std::shared_ptr<const FileLock> lock_;
  DirectoryListing listing_;
  KnownTables known_;
  TableNumber largest_number_;
  std::uint64_t bytes_in_all_ = 0;
  std::uint64_t bytes_read_ = 0;
  std::unique_ptr<RepairOutput> output_;
  VersionEdit edit_;  // Describes the new database.
  RepairReport report_;
};

}  // namespace

Result<RepairReport> Repair(const RepairRequest& request) { return Repairer(request).Run(); }

}  // namespace firn
