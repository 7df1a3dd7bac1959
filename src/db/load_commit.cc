// SPDX-License-Identifier: Apache-2.0
#include "db/load_commit.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/write/change_log.h"
#include "format/entry.h"
#include "wal/operations.h"

namespace firn {
namespace {

constexpr std::size_t kLoggedBytesMax = std::size_t{64} << 20;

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

// Returns a batch that touches the key range of each table, to stand for the load at the gate.
std::string OperationsSpanning(const LoadTables& tables) {
  std::string operations;
  for (const TableMeta& table : tables.files()) {
    if (!table.name.is_blob_file()) {
      EncodeRangeDelete(operations, table.smallest_key(), table.largest_key());
      EncodeDelete(operations, table.largest_key());
    }
  }
  return operations;
}

class LoadCommit {
 public:
  LoadCommit(const BulkLoadTarget& target, const Keyspaces::Reference& keyspace, LoadTables& tables)
      : target_(target), state_(target.state), keyspace_(keyspace), tables_(tables) {}

  Result<void> Run() {
    if (!keeps_changes()) {
      FIRN_TRY(target_.compactor.RunIngestion(Range(), BatchBytes(),
                                              [this] { return IngestAtOwnSequence(); }));
    }
    if (is_installed_) {
      return {};
    }
    MemoryBudget& memory = *state_.memory;
    if (const std::size_t bytes = BatchBytes();
        bytes <= std::min(kLoggedBytesMax, memory.memtable_bytes())) {
      memory.Lend(bytes);
      memory.SizeCache();
      Result<void> written = WriteBatch(bytes);
      memory.TakeBack(bytes);
      return written;
    }
    // The rows of the change log may still widen the range.
    FIRN_TRY(target_.compactor.RunIngestion(std::nullopt, BatchBytes(), [this] {
      return IngestPaused([this](SequenceNumber last) { return MoveAbove(last); });
    }));
    FIRN_CHECK(is_installed_);  // Nothing is newer than the load.
    return {};
  }

 private:
  bool keeps_changes() const { return state_.setup.options.change_retention().count() > 0; }

  KeyRange Range() const {
    KeyRange range;
    for (const TableMeta& table : tables_.files()) {
      if (!table.name.is_blob_file()) {
        range.Extend(table);
      }
    }
    return range;
  }

  // Flushes first, because older memtable entries would shadow the load. An archive restores by
  // sequence, so there the state with the load needs one of its own.
  Result<void> IngestAtOwnSequence() {
    FIRN_TRY(target_.engine->Flush());
    return target_.writes.IngestUnlessAddedTo(Range(), [this] {
      return target_.engine->observer() == nullptr
                 ? Ingest(std::nullopt)
                 : IngestPaused([](SequenceNumber last) { return last.Next(); });
    });
  }

  // `prepare` gets the last sequence, and returns that of the state with the load.
  Result<void> IngestPaused(const std::function<Result<SequenceNumber>(SequenceNumber)>& prepare) {
    Result<void> result = target_.writes.RunPaused([&](SequenceNumber& last) -> Result<void> {
      FIRN_TRY_ASSIGN(const SequenceNumber next, prepare(last));
      Result<void> ingested = Ingest(next);
      last = std::exchange(may_be_in_manifest_, false) ? next : last;
      return ingested;
    });
    if (std::exchange(is_observed_, false)) {
      target_.engine->observer()->OnIngestEnd();
    }
    return result;
  }

  // Returns nullopt if the tables cannot be ingested at their sequence.
  std::optional<TreeChange> PlanChange() const {
    const KeyRange range = Range();
    const SequenceNumber sequence = tables_.sequence();
    const std::shared_ptr<const Version> version = state_.tree.version();
    const std::optional<int> level = LevelFor(*version, range, sequence);
    if (!level || state_.snapshots.HasAnySince(sequence) ||
        IsDeletedSince(*version, range, sequence)) {
      return std::nullopt;
    }
    TreeChange change{.edit = {}, .ingested_at = sequence};
    for (const TableMeta& table : tables_.files()) {
      change.edit.added.push_back({.level = *level, .table = table});
      // The manifest still has newer tombstones that hid nothing. Recovery must not apply them.
      if (!table.name.is_blob_file() && version->newest_range_tombstone() > sequence) {
        change.edit.added.back().table.range_deletes_applied_to = version->newest_range_tombstone();
      }
    }
    return change;
  }

  Result<void> Ingest(std::optional<SequenceNumber> last_sequence) {
    std::optional<TreeChange> change = PlanChange();
    if (!change) {
      return {};
    }
    change->edit.last_sequence = last_sequence;
    FIRN_TRY(state_.setup.files().SyncDirectory(state_.setup.directory));
    if (keyspace_ != nullptr && keyspace_->is_dropped.load()) {  // Its keys would leak.
      return DroppedKeyspace(*keyspace_);
    }
    if (target_.engine->observer() != nullptr) {
      FIRN_TRY(target_.engine->observer()->OnIngestBegin());
      is_observed_ = true;
    }
    std::vector<TableMeta> files = tables_.Release();
    const Result<bool> installed = state_.tree.Install(*change);
    // A rollback does not take the last sequence back.
    may_be_in_manifest_ = last_sequence && (installed || state_.background_error.stopped());
    FIRN_TRY_ASSIGN(is_installed_, installed);
    if (!is_installed_) {
      tables_.Adopt(std::move(files));
    }
    return {};
  }

  // Gives the load a sequence above `last`, and returns it. In the change log the load is one
  // batch, so each entry needs a sequence.
  Result<SequenceNumber> MoveAbove(SequenceNumber last) {
    const SequenceNumber sequence{last.value + (keeps_changes() ? tables_.entry_count() : 1)};
    LoadTables rows(state_, sequence);
    if (keeps_changes()) {
      FIRN_TRY(WriteChanges(last.Next(), rows));
    }
    FIRN_TRY(tables_.SetSequence(sequence));
    tables_.Adopt(rows.Release());
    return sequence;
  }

  Result<void> WriteChanges(SequenceNumber first, LoadTables& rows) const {
    SequenceNumber next = first;
    std::string operations;
    const auto end_row = [&] {
      const std::string value = ChangeValue(std::exchange(operations, {}), state_.setup.UnixNow(),
                                            state_.setup.options.change_retention());
      return rows.Add({.key = ChangeKey(std::exchange(first, next)),
                       .sequence = {},
                       .kind = Kind::kPutWithExpiry,
                       .value = value});
    };
    FIRN_TRY(tables_.ForEachEntry([&](const Entry& entry) -> Result<void> {
      const std::size_t bytes = kOperationHeadBytesMax + entry.key.size() + entry.value.size();
      if (!operations.empty() && operations.size() + bytes > kChangeRowBytesSoft) {
        FIRN_TRY(end_row());
      }
      EncodePut(operations, entry.key, entry.value, entry.kind);
      next = next.Next();
      return {};
    }));
    FIRN_TRY(end_row());
    return rows.EndTable();
  }

  std::size_t BatchBytes() const {
    std::uint64_t bytes = 0;
    for (const TableMeta& table : tables_.files()) {
      bytes += table.properties.key_bytes + table.properties.value_bytes +
               kOperationHeadBytesMax * table.properties.entry_count;
    }
    return bytes;
  }

  Result<void> WriteBatch(std::size_t bytes) const {
    std::string operations;
    operations.reserve(bytes);
    FIRN_TRY(tables_.ForEachEntry([&operations](const Entry& entry) {
      EncodePut(operations, entry.key, entry.value, entry.kind);
      return Result<void>();
    }));
    CommitRequest request;
    request.operations = operations;
    request.keyspaces = {&keyspace_, keyspace_ != nullptr ? 1u : 0u};
    request.bypasses_gate = true;  // CommitLoad has passed it.
    // Like an ingested load, it is visible only once it is durable.
    const bool has_log = state_.setup.options.wal;
    return target_.engine->Write(
        request, {.durability = has_log ? Durability::kDisk : Durability::kProcess});
  }

  const BulkLoadTarget& target_;
  EngineState& state_;
  const Keyspaces::Reference& keyspace_;
  LoadTables& tables_;
  bool is_installed_ = false;
  bool is_observed_ = false;         // OnIngestEnd is due.
  bool may_be_in_manifest_ = false;  // The last sequence that was passed to Ingest.
};

}  // namespace

Result<void> CommitLoad(const BulkLoadTarget& target, const Keyspaces::Reference& keyspace,
                        LoadTables& tables) {
  return target.writes.gate().Pass(OperationsSpanning(tables), [&]() -> Result<void> {
    FIRN_TRY(target.state.CheckOpen());
    return LoadCommit(target, keyspace, tables).Run();
  });
}

}  // namespace firn
