// SPDX-License-Identifier: Apache-2.0
#include "db/bulk_load.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/database_handle.h"
#include "format/entry.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr std::size_t kBatchBytes = std::size_t{64} << 20;

// Returns the deepest level above any overlap for tables whose entries all have `sequence`, or
// nullopt if newer entries lie too deep, or share a level-0 table with older ones.
std::optional<int> LevelFor(const Version& version, const KeyRange& range,
                            SequenceNumber sequence) {
  int first = -1;  // The first level that overlaps the range.
  for (int level = 0; level <= version.deepest_level(); ++level) {
    for (const auto& table : version.Overlapping(level, range)) {
      first = first < 0 ? level : first;
      const TableProperties& about = table->meta().properties;
      if (about.largest_sequence > sequence && (level > 0 || about.smallest_sequence < sequence)) {
        return std::nullopt;
      }
    }
  }
  return first < 0 ? std::max(1, version.deepest_level()) : std::max(0, first - 1);
}

// Whether a live range tombstone that is newer than `sequence` overlaps the range.
bool IsDeletedSince(const Version& version, const KeyRange& range, SequenceNumber sequence) {
  const std::string end = range.largest + '\0';
  bool is_deleted = false;
  version.range_tombstones().ForEachIn(
      {.lower = range.smallest, .upper = end, .sequence = sequence},
      [&](const RangeTombstone& tombstone) {
        is_deleted = is_deleted || tombstone.sequence > sequence;
      });
  return is_deleted;
}

// Replaces a blob reference by its value, which is stored in `value`.
Result<Entry> WithValue(Entry entry, const BlobSet& blobs, std::string& value) {
  if (IsBlobReference(entry.kind)) {
    ReadContext read_context;
    read_context.SetFillCache(false);
    read_context.SetOrder(ReadContext::Order::kForward);
    FIRN_TRY_ASSIGN(const KeyState loaded,
                    blobs.Load({entry.sequence, entry.kind, entry.value}, read_context));
    entry.kind = loaded.kind;
    entry.value = value = read_context.ToString(loaded.value);
  }
  return entry;
}

// A load takes its sequence when it begins. An archive restores by sequence, so the state with the
// load gets a new one, which the tables have before the observer copies them.
void EndObservedIngest(const BulkLoadTarget& target, bool is_installed) {
  // The load is committed. An error means that the engine has closed or stopped all writes.
  if (is_installed && target.writes.ReserveSequence()) {
    static_cast<void>(target.engine->Flush());
  }
  target.engine->observer()->OnIngestEnd();
}

// Flushes first, because older memtable entries would shadow the load. Returns false if the entries
// must use the normal write path. Clears `tables` once the tree owns their files, or may own them
// after an error.
Result<bool> IngestTables(const BulkLoadTarget& target, std::vector<TableMeta>& tables,
                          SequenceNumber sequence, const Keyspaces::Reference& keyspace) {
  EngineState& state = target.state;
  FIRN_TRY(state.CheckOpen());
  if (state.setup.options.change_retention().count() > 0) {
    return false;
  }
  KeyRange range;
  for (const TableMeta& table : tables) {
    if (!table.name.is_blob_file()) {
      range.Extend(table);
    }
  }
  bool is_installed = false;
  bool is_observed = false;
  const auto ran = target.compactor.Run([&]() -> Result<std::optional<CompactionPlan>> {
    FIRN_TRY(target.engine->Flush());
    const std::shared_ptr<const Version> version = state.tree.version();
    const std::optional<int> level = LevelFor(*version, range, sequence);
    if (!level || state.snapshots.HasAnySince(sequence) ||
        IsDeletedSince(*version, range, sequence)) {
      return std::optional<CompactionPlan>();
    }
    TreeChange change;
    for (const TableMeta& table : tables) {
      change.edit.added.push_back({.level = *level, .table = table});
      // The manifest still has newer tombstones that hid nothing. Recovery must not apply them.
      if (!table.name.is_blob_file() && version->newest_range_tombstone() > sequence) {
        change.edit.added.back().table.range_deletes_applied_to = version->newest_range_tombstone();
      }
    }
    FIRN_TRY(state.setup.files().SyncDirectory(state.setup.directory));
    if (keyspace != nullptr && keyspace->is_dropped.load()) {  // Its keys would leak.
      return DroppedKeyspace(*keyspace);
    }
    change.ingested_at = sequence;
    if (target.engine->observer() != nullptr) {
      FIRN_TRY(target.engine->observer()->OnIngestBegin());
      is_observed = true;
    }
    std::vector<TableMeta> installed = std::exchange(tables, {});
    FIRN_TRY_ASSIGN(is_installed, state.tree.Install(change));
    if (!is_installed) {
      tables = std::move(installed);
    }
    return std::optional<CompactionPlan>();
  });
  if (is_observed) {  // Only now, because a write may wait for the compactor.
    EndObservedIngest(target, is_installed);
  }
  FIRN_TRY(ran);
  return is_installed;
}

}  // namespace

class internal::OpenBulkLoad {
 public:
  OpenBulkLoad(BulkLoadTarget target, Keyspaces::Reference keyspace, SequenceNumber sequence)
      : target_(std::move(target)),
        keyspace_(std::move(keyspace)),
        sequence_(sequence),
        lock_(target_.state.tree.view().Hold().lock),
        output_(std::in_place, target_.state.tree.output_setup()) {}

  ~OpenBulkLoad() { End(); }

  Result<void> Put(std::string_view key, std::string_view value, std::optional<UnixTime> expires) {
    FIRN_TRY(target_.engine->CheckOpen());
    std::string stored = (keyspace_ != nullptr ? keyspace_->prefix : "") + std::string(key);
    if (!output_ || (std::exchange(has_key_, true) && stored <= key_) ||
        stored.size() > kKeyBytesMax || value.size() > kValueBytesMax ||
        (keyspace_ == nullptr && IsKeyspaceKey(key))) {
      return Error{ErrorCode::kInvalidArgument,
                   "bulk load keys must be ascending, valid for Put, and added before Finish"};
    }
    key_ = std::move(stored);
    if (output_->begun() && output_->bytes() >= target_.engine->options().table_bytes) {
      FIRN_TRY(EndTable());
    }
    if (!output_->begun()) {
      FIRN_TRY(output_->Begin(1, 0));
    }
    const UnixTime after(keyspace_ != nullptr ? keyspace_->expire_after_ms.load() : 0);
    if (!expires && after.count() > 0) {
      expires = EndAfter(target_.engine->UnixNow(), after);
    }
    const std::string expiring = expires ? WithExpiry(*expires, value) : std::string();
    return output_->Add({.key = key_,
                         .sequence = sequence_,
                         .kind = expires ? Kind::kPutWithExpiry : Kind::kPut,
                         .value = expires ? expiring : value});
  }

  Result<void> Finish() {
    if (!output_) {
      return Error{ErrorCode::kInvalidArgument, "the bulk load has ended: start a new one"};
    }
    const Result<void> committed = Commit();
    End();
    return committed;
  }

 private:
  Result<void> Commit() {
    FIRN_TRY(target_.engine->CheckOpen());
    if (output_->begun()) {
      FIRN_TRY(EndTable());
    }
    if (tables_.empty()) {
      return {};
    }
    FIRN_TRY_ASSIGN(const bool is_installed, IngestTables(target_, tables_, sequence_, keyspace_));
    return is_installed ? Result<void>() : WriteAgain();
  }

  // Deletes the tables that were not installed.
  void End() {
    output_.reset();
    for (const TableMeta& table : std::exchange(tables_, {})) {
      static_cast<void>(target_.state.tree.tables().Delete(table.name));
    }
    lock_.reset();
  }

  Result<void> EndTable() {
    FIRN_TRY_ASSIGN(const std::vector<TableMeta> files, output_->Finish());
    tables_.insert(tables_.end(), files.begin(), files.end());
    return {};
  }

  // Writes the load as one batch, or as several that become visible together.
  Result<void> WriteAgain() {
    std::uint64_t bytes = 0;
    for (const TableMeta& table : tables_) {
      bytes += table.properties.key_bytes + table.properties.value_bytes +
               kOperationHeadBytesMax * table.properties.entry_count;
    }
    if (bytes <= kBatchBytes) {
      return WriteBatches(false);
    }
    FIRN_TRY_ASSIGN(const std::uint64_t hold, target_.writes.HoldBack());
    const Result<void> written = WriteBatches(true);
    const Result<void> shown = target_.writes.ReleaseHold(hold);
    return written ? shown : written;
  }

  Result<void> WriteBatches(bool defers_visibility) {
    std::string operations;
    const auto write = [&]() -> Result<void> {
      CommitRequest request;
      request.operations = operations;
      request.defers_visibility = defers_visibility;
      request.keyspaces = {&keyspace_, keyspace_ != nullptr ? 1u : 0u};
      FIRN_TRY(target_.engine->Write(request, {}));
      operations.clear();
      return {};
    };
    FIRN_TRY_ASSIGN(const BlobSet blobs, target_.state.tree.BlobSetOf(tables_));
    for (const TableMeta& table : tables_) {
      if (table.name.is_blob_file()) {
        continue;
      }
      FIRN_TRY_ASSIGN(auto opened, target_.state.tree.OpenTable(table.name));
      Table::Scan scan(std::move(opened));
      for (scan.Seek(""); scan.valid(); scan.Next()) {
        std::string value;
        FIRN_TRY_ASSIGN(const Entry entry, WithValue(scan.entry(), blobs, value));
        if (!operations.empty() &&
            operations.size() + entry.key.size() + entry.value.size() + kOperationHeadBytesMax >
                kBatchBytes) {
          FIRN_TRY(write());
        }
        EncodePut(operations, entry.key, entry.value, entry.kind);
      }
      FIRN_TRY(scan.status());
    }
    return operations.empty() ? Result<void>() : write();
  }

  const BulkLoadTarget target_;
  const Keyspaces::Reference keyspace_;
  const SequenceNumber sequence_;
  // The next open of the directory would use the names of this load's files again.
  std::shared_ptr<const FileLock> lock_;
  std::optional<TableOutput> output_;  // Empty once the load has ended.
  std::string key_;                    // The last key added.
  bool has_key_ = false;
  std::vector<TableMeta> tables_;  // With their blob files. This object owns the files.
};

Result<BulkLoad> StartBulkLoad(BulkLoadTarget target, Keyspaces::Reference keyspace) {
  FIRN_TRY(target.state.CheckOpen());
  FIRN_TRY_ASSIGN(const SequenceNumber sequence, target.writes.ReserveSequence());
  return BulkLoad(
      std::make_unique<internal::OpenBulkLoad>(std::move(target), std::move(keyspace), sequence));
}

Result<BulkLoad> Database::BeginBulkLoad() {
  return handle().engine().BeginBulkLoad(handle().keyspace());
}

BulkLoad::BulkLoad(std::unique_ptr<internal::OpenBulkLoad> implementation)
    : implementation_(std::move(implementation)) {}
BulkLoad::BulkLoad(BulkLoad&&) noexcept = default;
BulkLoad& BulkLoad::operator=(BulkLoad&&) noexcept = default;
BulkLoad::~BulkLoad() = default;
Result<void> BulkLoad::Put(std::string_view key, std::string_view value) {
  return implementation_->Put(key, value, std::nullopt);
}
Result<void> BulkLoad::Put(std::string_view key, std::string_view value,
                           std::chrono::system_clock::time_point expires) {
  return implementation_->Put(key, value, UnixTimeOf(expires));
}
Result<void> BulkLoad::Finish() { return implementation_->Finish(); }

}  // namespace firn
