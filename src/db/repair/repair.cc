// SPDX-License-Identifier: Apache-2.0
#include "db/repair/repair.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/printable.h"
#include "db/directory/directory.h"
#include "db/directory/directory_lock.h"
#include "db/directory/plaintext_warning.h"
#include "db/directory/read_only_file_system.h"
#include "db/repair/blob_repair.h"
#include "db/repair/known_tables.h"
#include "db/repair/log_tables.h"
#include "db/version/level_sizing.h"
#include "db/version/sync_mark.h"
#include "db/version/version_edit.h"
#include "db/version/version_set.h"
#include "env/file_system.h"
#include "firn/result.h"
#include "format/entry.h"
#include "format/operand.h"
#include "sstable/block_cache.h"
#include "sstable/damaged_table.h"
#include "wal/log_salvage.h"

namespace firn {

namespace {

constexpr std::uint64_t kOutputTableBytes = std::uint64_t{64} << 20;
constexpr std::uint64_t kReadaheadBudget = std::uint64_t{32} << 20;  // Shared by all runs.
constexpr std::uint64_t kReadaheadMin = std::uint64_t{16} << 10;
constexpr std::uint64_t kReadaheadMax = std::uint64_t{512} << 10;
constexpr std::uint64_t kEntriesPerProgressCall = 4096;

Result<std::unique_ptr<DamagedTable>> ScanTable(FileSystem& files, const std::string& path,
                                                std::uint64_t readahead_bytes) {
  FIRN_TRY_ASSIGN(auto table, DamagedTable::Open(files, path, readahead_bytes));
  FIRN_TRY(table->StartScan());
  return table;
}

struct RepairInput {
  FileSystem* files = nullptr;
  std::string path;
  TableName name;
  std::string smallest_key;
  std::string largest_key;  // Upper bound, or empty if unknown.
};

// Disjoint tables in key order. They are read in turn, so that only one uses memory.
struct InputRun {
  std::vector<RepairInput> inputs;
  std::size_t next = 0;
  std::unique_ptr<DamagedTable> table;  // Scans inputs[next - 1]. Null at the end.
};

std::vector<InputRun> GroupIntoRuns(std::vector<RepairInput> inputs) {
  std::ranges::sort(inputs, {}, &RepairInput::smallest_key);
  std::vector<InputRun> runs;
  for (RepairInput& input : inputs) {
    const auto run = std::ranges::find_if(runs, [&input](const InputRun& candidate) {
      const std::string& end = candidate.inputs.back().largest_key;
      return !end.empty() && end < input.smallest_key;
    });
    (run != runs.end() ? *run : runs.emplace_back()).inputs.push_back(std::move(input));
  }
  return runs;
}

// Returns the oldest sequence that the entry subsumes. A value subsumes all earlier ones.
SequenceNumber OldestSubsumed(const Entry& entry) {
  return entry.kind == Kind::kMerge ? FirstOf(entry.value, entry.sequence) : SequenceNumber{};
}

// Heap comparator for entry order. A write may appear both as an operand and, in a later table,
// folded with older versions. The folded entry sorts first.
bool SortsAfter(const InputRun& a, const InputRun& b) {
  const Entry& left = a.table->entry();
  const Entry& right = b.table->entry();
  const int order = left.key.compare(right.key);
  if (order != 0) {
    return order > 0;
  }
  return left.sequence != right.sequence ? left.sequence < right.sequence
                                         : OldestSubsumed(left) > OldestSubsumed(right);
}

// Nothing is read twice, but an open table requires a cache.
constexpr std::size_t kOutputCacheBytes = std::size_t{1} << 20;
constexpr std::string_view kRepairMarker =
    "firn repair was interrupted while writing a database here.\n"
    "Delete this directory, then run it again.\n";
constexpr std::size_t kLossesListedMax = 1000;
constexpr std::size_t kCopyBytes = std::size_t{1} << 20;

// Keeps writers out of the original. A lock failure other than kBusy is taken to mean a read-only
// medium.
Result<std::unique_ptr<FileLock>> LockOriginal(FileSystem& files, const std::string& from) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(from));
  FIRN_TRY_ASSIGN(const bool has_writer, IsBeingWritten(files, from));
  if (has_writer) {
    return Error{ErrorCode::kBusy, from + ": held by " + DescribeHolder(&files, from)};
  }
  if (!std::ranges::binary_search(names, "LOCK")) {
    return {nullptr};
  }
  Result<std::unique_ptr<FileLock>> lock = files.Lock(JoinPath(from, "LOCK"));
  if (!lock && lock.error().code != ErrorCode::kBusy) {
    return {nullptr};
  }
  return lock;
}

// "L1_007.sst @0 to 8192: <reason>: <count>entries after "k1" and before "k7" are lost"
std::string DescribeGap(const TableName& table, const TableGap& gap, const std::string& count) {
  std::string keys = gap.after.empty() ? "" : "after \"" + Printable(gap.after) + "\"";
  if (!gap.before.empty()) {
    keys += (keys.empty() ? "before \"" : " and before \"") + Printable(gap.before) + "\"";
  }
  return Describe(table) + " @" + std::to_string(gap.offset) + " to " + std::to_string(gap.end) +
         ": " + gap.reason + ": " + count + "entries " +
         (keys.empty() ? "with unknown keys" : keys) + " are lost";
}

// The directory of the new database. Until Commit, it holds a marker file and the destructor
// deletes everything in it.
class RepairDirectory {
 public:
  explicit RepairDirectory(const RepairRequest& request)
      : files_(*request.files), path_(request.to) {}
  ~RepairDirectory() {
    if (!in_progress_) {
      return;
    }
    for (const std::string& name : files_.List(path_).value_or(std::vector<std::string>())) {
      if (name != kUnfinishedRepairFileName) {  // The marker goes last.
        static_cast<void>(files_.Delete(JoinPath(path_, name)));
      }
    }
    static_cast<void>(files_.Delete(marker_));
    if (created_) {
      static_cast<void>(files_.DeleteDirectory(path_));
    }
  }

  // Creates the directory or uses an empty one. Otherwise fails with kAlreadyExists.
  Result<void> Create() {
    const Result<std::vector<std::string>> names = files_.List(path_);
    if (!names) {
      FIRN_TRY(names.error().code == ErrorCode::kNotFound ? files_.CreateDirectory(path_)
                                                          : names.error());
      created_ = true;
    } else if (!names->empty()) {
      return Error{ErrorCode::kAlreadyExists, path_ + ": already contains " + names->front() +
                                                  "; choose a new or empty directory"};
    }
    in_progress_ = true;
    FIRN_TRY_ASSIGN(const auto marker, files_.CreateAppendable(marker_));
    FIRN_TRY(marker->Append(kRepairMarker));
    FIRN_TRY(marker->Sync());
    FIRN_TRY(marker->Close());
    return files_.SyncDirectory(path_);
  }

  // Creates the database from the tables that `edit` adds.
  Result<void> Commit(VersionSet& versions, const VersionEdit& edit) {
    FIRN_TRY(files_.SyncDirectory(path_));
    FIRN_TRY(versions.StartManifestFrom(edit));
    in_progress_ = false;
    static_cast<void>(files_.Delete(marker_));  // The marker is ignored once SUPER exists.
    return files_.SyncDirectory(path_);
  }

 private:
  FileSystem& files_;
  const std::string path_;
  const std::string marker_ = JoinPath(path_, kUnfinishedRepairFileName);
  bool created_ = false;
  bool in_progress_ = false;
};

class Repairer {
 public:
  explicit Repairer(const RepairRequest& request)
      : request_(request),
        original_(std::make_shared<OriginalFiles>(request.files)),
        tables_(std::make_shared<TableDirectory>(request.files, request.to,
                                                 std::make_shared<BlockCache>(kOutputCacheBytes))),
        versions_(VersionSet::Fresh(request.files, request.to, tables_)),
        output_(OutputSetup()),
        blobs_({.original = *original_,
                .from = request.from,
                .output = OutputSetup(),
                .copy = [this](const TableName& name) { return CopyTable(name); }}) {}

  Result<RepairReport> Run() {
    FIRN_TRY_ASSIGN(lock_, LockOriginal(*request_.files, request_.from));
    FIRN_TRY_ASSIGN(listing_, ListDirectory(*original_, request_.from));
    if (listing_.tables.empty() && listing_.segments.empty() && listing_.manifests.empty()) {
      return Error{ErrorCode::kNotFound, request_.from + ": no database found"};
    }
    if (listing_.has_repair_mark && !Superblock::Read(*original_, request_.from)) {
      return Error{ErrorCode::kInvalidArgument,
                   request_.from +
                       ": left over from an interrupted repair; delete it and repair the "
                       "original again"};
    }
    if (listing_.has_archive) {
      report_.notes.emplace_back(
          "this database has an archive, which may have the missing or damaged tables: restore it");
    }
    FIRN_TRY_ASSIGN(known_, FindKnownTables(*original_, request_.from, listing_));
    FIRN_TRY(MeasureInput());
    FIRN_TRY(directory_.Create());
    if (NeedsPlaintextWarning(*original_, request_.from)) {
      FIRN_TRY(WriteEncryptionMark(*request_.files, request_.to));
    }
    FIRN_TRY(known_.is_certain ? RecoverLiveTables() : RecoverAllTables());
    edit_.last_sequence = last_sequence_;
    for (const VersionEdit::Added& added : edit_.added) {
      ++report_.tables;
      report_.entries += added.table.properties.entry_count;
    }
    FIRN_TRY(blobs_.Finish(edit_));
    versions_->set_recorded_options(known_.recorded_options);
    versions_->set_time(TimeToContinue());
    FIRN_TRY(directory_.Commit(*versions_, edit_));
    return std::move(report_);
  }

 private:
  // A store that was repaired before still has its replica state, but also a time of its own.
  std::optional<TimeRecord> TimeToContinue() const {
    const bool has_own_time = known_.time && known_.time->boot != 0;
    if (!has_own_time && known_.live.replica_state && request_.time_of_replica) {
      if (const auto time = request_.time_of_replica(*known_.live.replica_state)) {
        return time;
      }
    }
    return known_.time;
  }

  TableOutput::Setup OutputSetup() const {
    return {.files = *request_.files,
            .tables = *tables_,
            .versions = *versions_,
            .options = request_.options,
            .seed = request_.seed};
  }

  std::string PathOf(const TableName& name) const {
    return JoinPath(request_.from, Describe(name));
  }

  void ReportLoss(std::string what, std::uint64_t entries = 0) {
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
               : request_.on_progress(std::min(bytes_read_, total_bytes_), total_bytes_);
  }

  // Totals the input and checks free space up front, rather than failing hours later.
  Result<void> MeasureInput() {
    versions_->NoteExisting(known_.live.next_table.value_or(TableNumber{1}));
    for (const TableName& table : listing_.tables) {
      versions_->NoteExisting(table.number);
      FIRN_TRY_ASSIGN(const auto file, original_->OpenReadable(PathOf(table)));
      FIRN_TRY_ASSIGN(const std::uint64_t bytes, file->Size());
      total_bytes_ += bytes;
    }
    const std::size_t slash = request_.to.find_last_of('/');
    const std::string parent = slash == std::string::npos ? "." : request_.to.substr(0, slash + 1);
    Result<std::uint64_t> free = request_.files->FreeBytes(request_.to);
    if (!free) {
      free = request_.files->FreeBytes(parent);
    }
    if (known_.is_certain && free && *free < total_bytes_) {
      return Error{ErrorCode::kNoSpace,
                   request_.to + ": the tables need " + std::to_string(total_bytes_) + " bytes, " +
                       std::to_string(*free) +
                       " are available; free some space or choose another directory"};
    }
    return {};
  }

  // Recovers the tables that the manifest lists.
  Result<void> RecoverLiveTables() {
    if (!known_.damage.empty()) {
      report_.notes.push_back(known_.damage + "; the manifest still matches the table files");
    }
    std::ranges::sort(listing_.tables);
    last_sequence_ = known_.live.last_sequence.value_or(SequenceNumber{});
    edit_.applied_index = known_.live.applied_index;
    edit_.replica_state = known_.live.replica_state;
    for (const VersionEdit::Added& added : known_.live.added) {
      if (added.table.name.is_blob_file()) {
        FIRN_TRY(RecoverBlobFile(added.table.name, &added.table));
      }
    }
    for (const VersionEdit::Added& added : known_.live.added) {
      if (!added.table.empty() && !added.table.name.is_blob_file()) {
        FIRN_TRY(RecoverTable(added));
      }
    }
    FIRN_TRY_ASSIGN(std::vector<TableMeta> newest, RecoverLog());
    for (TableMeta& table : newest) {
      edit_.added.push_back({.level = 0, .table = std::move(table)});
    }
    return {};
  }

  // The losses are reported by key, as the tables are recovered.
  Result<void> RecoverBlobFile(const TableName& name, const TableMeta* expected) {
    std::string damage = Describe(name) + ": missing";
    if (expected == nullptr || std::ranges::binary_search(listing_.tables, name)) {
      FIRN_TRY_ASSIGN(damage, blobs_.Recover(name, expected));
    }
    if (!damage.empty()) {
      report_.notes.push_back(damage + "; any values lost with it are listed by key");
    }
    return {};
  }

  void ReportLostValue(const Entry& entry, const std::string& warning) {
    ReportLoss(
        "key \"" + Printable(entry.key) + "\": its value in a damaged blob file is lost" + warning,
        1);
  }

  Result<void> RecoverTable(const VersionEdit::Added& added) {
    if (!std::ranges::binary_search(listing_.tables, added.table.name)) {
      ReportLostTable(added, "missing");
      return {};
    }
    if (!blobs_.AreIntact(added.table)) {
      return RebuildTable(added, "");
    }
    FIRN_TRY(CopyTable(added.table.name));
    Result<void> verified = VerifyCopy(added.table);
    if (verified) {
      edit_.added.push_back(added);
      return {};
    }
    if (verified.error().code != ErrorCode::kCorruption) {
      return verified;
    }
    FIRN_TRY(request_.files->Delete(tables_->PathOf(added.table.name)));
    return RebuildTable(added, verified.error().context);
  }

  Result<void> VerifyCopy(const TableMeta& meta) const {
    FIRN_TRY_ASSIGN(const auto table, TableFile(meta, tables_).Open());
    FIRN_TRY(table->Verify());
    return {};
  }

  Result<void> CopyTable(const TableName& name) {
    FIRN_TRY_ASSIGN(const auto from, original_->OpenReadable(PathOf(name)));
    FIRN_TRY_ASSIGN(const auto to, request_.files->CreateAppendable(tables_->PathOf(name)));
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

  // Replaces a table with one built from its intact blocks, without the entries whose separated
  // values are lost. `damage` is empty if the table itself is not known to be damaged.
  Result<void> RebuildTable(const VersionEdit::Added& added, const std::string& damage) {
    const TableMeta& meta = added.table;
    const std::string why = damage.empty() ? "damaged" : damage;
    const auto opened = ScanTable(*original_, PathOf(meta.name), kReadaheadMax);
    if (!opened && opened.error().code != ErrorCode::kCorruption) {
      return opened.error();
    }
    if (!opened || IsMisnamed(**opened, meta)) {
      ReportLostTable(added, opened ? why : opened.error().context);
      return {};
    }
    DamagedTable& table = **opened;
    std::uint64_t kept = 0;
    std::uint64_t consumed = 0;
    while (table.valid()) {
      const Entry& entry = table.entry();
      if (entry.key >= meta.smallest_key() && entry.key <= meta.largest_key()) {
        ++kept;
        FIRN_TRY(KeepEntry(added, entry));
      }
      consumed += entry.key < meta.consumed_below ? 1 : 0;
      FIRN_TRY(table.Next());
    }
    if (kept == 0) {
      ReportLostTable(added, why);
      return {};
    }
    if (output_.begun()) {
      FIRN_TRY(FinishTable(added.level));
    }
    std::vector<TableGap> gaps = table.gaps();
    const std::size_t harmless = std::erase_if(gaps, [&meta](const TableGap& gap) {
      return !gap.before.empty() && gap.before <= meta.consumed_below;
    });
    const std::uint64_t entries = meta.properties.entry_count;
    const std::uint64_t lost =
        harmless > 0 && gaps.empty() ? 0 : entries - std::min(kept + consumed, entries);
    if (lost == 0 && !damage.empty()) {
      report_.notes.push_back(damage + "; no data is lost");
    }
    ReportGaps(added, gaps, lost);
    return {};
  }

  Result<void> KeepEntry(const VersionEdit::Added& added, const Entry& entry) {
    if (blobs_.IsLost(entry)) {
      ReportLostValue(entry, StaleDataWarning(added, entry.key, entry.key));
      return {};
    }
    if (!output_.begun()) {
      FIRN_TRY(output_.BeginNamed(added.table.name, 0));
    }
    return output_.Add(entry);
  }

  Result<void> FinishTable(int level) {
    FIRN_TRY_ASSIGN(std::vector<TableMeta> files, output_.Finish());
    edit_.added.push_back({.level = level, .table = std::move(files.front())});
    return {};
  }

  // Whether the file holds a different table than its name says.
  static bool IsMisnamed(const DamagedTable& table, const TableMeta& meta) {
    const auto& description = table.description();
    return description && description->creation != meta.name.number.value;
  }

  void ReportLostTable(const VersionEdit::Added& added, const std::string& why) {
    const TableMeta& meta = added.table;
    ReportLoss(Describe(meta.name) + ": " + why + ": " +
                   std::to_string(meta.properties.entry_count) + " entries from \"" +
                   Printable(meta.smallest_key()) + "\" to \"" + Printable(meta.largest_key()) +
                   "\" are lost" + StaleDataWarning(added, meta.smallest_key(), meta.largest_key()),
               meta.properties.entry_count);
  }

  void ReportGaps(const VersionEdit::Added& added, const std::vector<TableGap>& gaps,
                  std::uint64_t entries) {
    if (gaps.empty() && entries > 0) {
      ReportLoss(Describe(added.table.name) + ": " + std::to_string(entries) +
                     " entries are missing; the file is a different or older table",
                 entries);
    }
    for (const TableGap& gap : gaps) {
      const std::uint64_t share = entries / gaps.size();
      const std::string count = "about " + std::to_string(std::max<std::uint64_t>(share, 1)) + " ";
      ReportLoss(DescribeGap(added.table.name, gap, count) +
                     StaleDataWarning(added, gap.after, gap.before),
                 share);
    }
  }

  // Warns if an older table overlaps the lost keys, because hidden entries may reappear.
  std::string StaleDataWarning(const VersionEdit::Added& added, std::string_view first,
                               std::string_view last) const {
    const bool shows_older =
        std::ranges::any_of(known_.live.added, [&](const VersionEdit::Added& other) {
          const bool is_older =
              other.level > added.level || (other.level == 0 && added.level == 0 &&
                                            other.table.name.number < added.table.name.number);
          // A table that has lost only some values may itself hold older versions.
          const bool is_own =
              other.table.name == added.table.name && first == last && !first.empty();
          return (is_older || is_own) && !other.table.empty() && !other.table.name.is_blob_file() &&
                 (last.empty() || other.table.smallest_key() <= last) &&
                 other.table.largest_key() >= first;
        });
    return shows_older ? "; keys in this range may have older values, and deleted keys may reappear"
                       : "";
  }

  // The live set is unknown, so uses all tables and resolves conflicts by sequence.
  Result<void> RecoverAllTables() {
    // Only the manifest has the range deletions that were flushed, and names the tables that are
    // gone.
    ReportLoss(known_.damage +
               ": the set of live tables is unknown, so all table files were combined; "
               "deleted keys may reappear, and later merge operands apply to their old values");
    ReportColdTables();
    std::vector<RepairInput> inputs;
    for (const TableName& table : listing_.tables) {
      if (table.is_blob_file()) {
        FIRN_TRY(RecoverBlobFile(table, nullptr));
      } else if (!known_.removed.contains(table.number)) {
        FIRN_TRY(AddInput(*original_, PathOf(table), table, inputs));
      }
    }
    const std::size_t tables = inputs.size();
    FIRN_TRY_ASSIGN(const std::vector<TableMeta> newest, RecoverLog());
    for (const TableMeta& table : newest) {
      FIRN_TRY(AddInput(*request_.files, tables_->PathOf(table.name), table.name, inputs));
    }
    if (tables == 0 && newest.empty()) {
      return Error{ErrorCode::kCorruption,
                   request_.from + ": no readable data found; restore from a backup"};
    }
    FIRN_TRY(Compact(GroupIntoRuns(std::move(inputs)), LevelFor(total_bytes_)));
    for (const TableMeta& table : newest) {
      FIRN_TRY(request_.files->Delete(tables_->PathOf(table.name)));
    }
    return {};
  }

  // Without a manifest, only their tails show that there are any.
  void ReportColdTables() {
    for (const std::string& name : listing_.notes) {
      if (name.starts_with(kTailFilePrefix)) {
        ReportLoss(name.substr(kTailFilePrefix.size()) + ": only in the archive");
      }
    }
  }

  Result<void> AddInput(FileSystem& files, const std::string& path, const TableName& name,
                        std::vector<RepairInput>& inputs) {
    const auto table = ScanTable(files, path, 0);
    if (!table && table.error().code != ErrorCode::kCorruption) {
      return table.error();
    }
    if (!table) {
      ReportLoss(Describe(name) + ": " + table.error().context +
                 ": the table is unreadable, or was never finished");
    } else if (!(*table)->valid()) {
      ReportInputGaps(name, **table);
    } else {
      inputs.push_back({&files, path, name, std::string((*table)->entry().key), ""});
      if (const auto& description = (*table)->description()) {
        inputs.back().largest_key = description->properties.largest_key;
        last_sequence_ = std::max(last_sequence_, description->properties.largest_sequence);
      }
    }
    return {};
  }

  void ReportInputGaps(const TableName& name, const DamagedTable& table) {
    for (const TableGap& gap : table.gaps()) {
      ReportLoss(DescribeGap(name, gap, ""));
    }
  }

  // Moves to the run's first or next entry.
  Result<void> Advance(InputRun& run, std::uint64_t readahead) {
    if (run.table != nullptr) {
      FIRN_TRY(run.table->Next());
    }
    while (run.table == nullptr ? run.next < run.inputs.size() : !run.table->valid()) {
      if (run.table == nullptr) {
        const RepairInput& input = run.inputs[run.next++];
        FIRN_TRY_ASSIGN(run.table, ScanTable(*input.files, input.path, readahead));
      } else {
        ReportInputGaps(run.inputs[run.next - 1].name, *run.table);
        run.table.reset();
      }
    }
    return {};
  }

  // Writes one sorted level with each key's newest value and the operands above it.
  Result<void> Compact(std::vector<InputRun> runs, int level) {
    const std::uint64_t readahead = std::clamp(
        kReadaheadBudget / std::max<std::uint64_t>(1, runs.size()), kReadaheadMin, kReadaheadMax);
    for (InputRun& run : runs) {
      FIRN_TRY(Advance(run, readahead));
    }
    std::erase_if(runs, [](const InputRun& run) { return run.table == nullptr; });
    std::ranges::make_heap(runs, SortsAfter);
    std::string key;
    SequenceNumber subsumed_from;  // The key's entries so far subsume versions from here on.
    std::uint64_t bytes = 0;
    for (std::uint64_t count = 1; !runs.empty(); ++count) {
      std::ranges::pop_heap(runs, SortsAfter);
      const Entry& entry = runs.back().table->entry();
      const bool is_new_key = count == 1 || entry.key != key;
      if (is_new_key || entry.sequence < subsumed_from) {
        key = entry.key;
        subsumed_from = OldestSubsumed(entry);
        FIRN_TRY(WriteEntry(entry, is_new_key, level));
      }
      bytes += entry.key.size() + entry.value.size();
      FIRN_TRY(Advance(runs.back(), readahead));
      if (runs.back().table != nullptr) {
        std::ranges::push_heap(runs, SortsAfter);
      } else {
        runs.pop_back();
      }
      if (count % kEntriesPerProgressCall == 0) {
        FIRN_TRY(Progress(std::exchange(bytes, 0)));
      }
    }
    return output_.begun() ? FinishTable(level) : Result<void>();
  }

  Result<void> WriteEntry(const Entry& entry, bool is_new_key, int level) {
    if (entry.kind == Kind::kDelete) {  // All data is included, so it has nothing left to hide.
      return {};
    }
    last_sequence_ = std::max(last_sequence_, entry.sequence);
    if (blobs_.IsLost(entry)) {
      ReportLostValue(entry, "");
      return {};
    }
    if (output_.begun() && is_new_key && output_.bytes() >= kOutputTableBytes) {
      FIRN_TRY(FinishTable(level));
    }
    if (!output_.begun()) {
      FIRN_TRY(output_.Begin(level, 0));
    }
    return output_.Add(entry);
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
  bool HasRecordsAfterTail(WalNumber min_live) const {
    const Result<SalvagedLog> log =
        SalvageLog(*original_, request_.from, {.min_live = min_live, .in_tables = {}},
                   [](const LogRecord&) { return Result<void>(); });
    return log && std::ranges::any_of(log->gaps,
                                      [](const LogGap& gap) { return gap.writes.value_or(0) > 0; });
  }

  // Converts the unflushed writes in the log to tables, oldest first.
  Result<std::vector<TableMeta>> RecoverLog() {
    const SequenceNumber in_tables = known_.is_certain ? last_sequence_ : SequenceNumber{};
    // Without a manifest, assume that missing older segments were obsolete.
    WalNumber min_live = known_.live.min_wal.value_or(WalNumber{});
    if (!known_.is_certain && !listing_.segments.empty()) {
      min_live = std::max(min_live, *std::ranges::min_element(listing_.segments));
    }
    LogTables tables(output_, in_tables);
    const auto add = [&tables](const LogRecord& record) { return tables.Add(record); };
    const Result<ReplayReport> replayed =
        ReplayLog(*original_, request_.from, {.min_live = min_live},
                  [](const LogRecord&) { return Result<void>(); });
    std::vector<LogGap> gaps;
    const bool is_intact = replayed && !HasRecordsAfterTail(min_live);
    if (is_intact) {
      FIRN_TRY(ReplayLog(*original_, request_.from, {.min_live = min_live}, add));
    } else if (replayed || replayed.error().code == ErrorCode::kCorruption) {
      const LogSalvageRange range{
          .min_live = min_live,
          .in_tables = known_.is_certain ? std::optional(in_tables) : std::nullopt};
      FIRN_TRY_ASSIGN(SalvagedLog log, SalvageLog(*original_, request_.from, range, add));
      gaps = std::move(log.gaps);
      if (gaps.empty() && !replayed) {
        report_.notes.push_back(replayed.error().context + "; no data is lost");
      }
    } else {
      return replayed.error();
    }
    FIRN_TRY(tables.Flush());
    last_sequence_ = std::max(last_sequence_, tables.last_sequence());
    edit_.readers = {kSequenceMax};
    edit_.range_tombstones = known_.live.range_tombstones;
    edit_.range_tombstones.Append(RangeSet::Of(tables.ranges().All(), edit_.readers));
    ReportLostWrites(std::move(gaps));
    return tables.tables();
  }

  void ReportLostWrites(std::vector<LogGap> gaps) {
    const std::uint64_t last = last_sequence_.value;
    if (known_.clean_end && known_.clean_end->last_sequence.value > last) {
      if (gaps.empty() || gaps.back().writes) {
        gaps.push_back({.segment = known_.clean_end->segment,
                        .offset = 0,
                        .reason = "missing or truncated",
                        .writes = std::nullopt});
      }
      gaps.back().writes = known_.clean_end->last_sequence.value - last;
    } else if (known_.clean_end && known_.is_certain && !gaps.empty() && !gaps.back().writes) {
      gaps.pop_back();  // Close recorded no later write, so nothing was lost.
    } else if (!known_.clean_end && (gaps.empty() || gaps.back().writes)) {
      if (const SyncMark mark = ReadSyncMark(*original_, request_.from);
          mark.sequence > last_sequence_) {
        gaps.push_back({.segment = mark.segment,
                        .offset = 0,
                        .reason = "missing or truncated",
                        .writes = std::nullopt});
      }
    }
    for (const LogGap& gap : gaps) {
      ReportLoss(Describe(gap) + "; the affected keys are unknown and may have older values",
                 gap.writes.value_or(0));
    }
  }

  const RepairRequest& request_;
  const std::shared_ptr<OriginalFiles> original_;
  std::unique_ptr<FileLock> lock_;
  DirectoryListing listing_;
  KnownTables known_;
  SequenceNumber last_sequence_;
  std::uint64_t total_bytes_ = 0;
  std::uint64_t bytes_read_ = 0;
  RepairDirectory directory_{request_};  // Destroyed after the files in it are closed.
  const std::shared_ptr<TableDirectory> tables_;
  const std::unique_ptr<VersionSet> versions_;
  TableOutput output_;
  BlobRepair blobs_;
  VersionEdit edit_;  // Describes the new database.
  RepairReport report_;
};

}  // namespace

Result<RepairReport> Repair(const RepairRequest& request) { return Repairer(request).Run(); }

}  // namespace firn
