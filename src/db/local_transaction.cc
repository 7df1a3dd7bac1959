// SPDX-License-Identifier: Apache-2.0
//
// Writes go to a pending batch and to a private memtable on top of
// the View (db/tree/view.h), so all reads and writes behave as in the database. Reads are recorded
// and validated at commit (db/read/read_set.h).
#include "db/local_transaction.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/engine_core.h"
#include "db/read/expiry_margin.h"
#include "db/read/snapshot_handle.h"
#include "db/version/local_read_scope.h"
#include "db/write/add_check.h"
#include "db/write/insert_operation.h"
#include "wal/operations.h"

namespace firn {
namespace {

class LocalTransaction final : public internal::OpenTransaction {
 public:
  // The options of the operations from byte offset `begin` onwards.
  struct Section {
    std::size_t begin;
    WriteOptions options;
  };

  explicit LocalTransaction(const internal::DatabaseHandle& opened)
      : OpenTransaction(opened.identity()),
        engine(opened.engine_reference()),
        snapshot(engine->TakeSnapshot()) {}

  void Select(const Keyspaces::Reference& keyspace) override {
    handle.emplace(engine, keyspace, internal::DatabaseHandle::OnDestruction::kLeavesOpen);
  }
  void SetWriteOptions(const WriteOptions& options) override { next_options = options; }

  Result<std::optional<std::string>> Get(std::string_view key, ReadMode mode) override {
    FIRN_TRY(failure);
    std::string buffer;
    FIRN_TRY_ASSIGN(key, handle->StoredKey(key, buffer));
    return engine->core().reads.GetIn(*ViewWithOwnWrites(), key, snapshot, *reads, mode);
  }

  Result<std::vector<std::optional<std::string>>> MultiGet(
      std::span<const std::string_view> keys) override {
    std::vector<std::optional<std::string>> values(keys.size());
    for (std::size_t i = 0; i < keys.size(); ++i) {
      FIRN_TRY_ASSIGN(values[i], Get(keys[i], ReadMode::kValues));
    }
    return values;
  }

  Iterator NewIterator(const ScanOptions& options) override;
  Result<void> Commit(const WriteOptions& options) override;
  TransactionKeys UsedKeys() const override;

  // The View changes with other writes, but the snapshot fixes what is visible.
  std::shared_ptr<const View> ViewWithOwnWrites() const {
    const std::shared_ptr<const View>& pinned = snapshot.handle().view();
    std::shared_ptr<const View> view = pinned != nullptr ? pinned : engine->CurrentViewReference();
    return own_writes == nullptr ? view : WithOwnWrites(*view, own_writes, last_own);
  }

  void Write(const WriteBatch& batch) override {
    Result<internal::PlacedBatch> placed = handle->Place(batch);
    if (!placed) {
      NoteResult(placed.error());
      return;
    }
    if (own_writes == nullptr) {
      own_writes = std::make_shared<Memtable>();
    }
    InsertionQueue insertions(*own_writes);
    const Result<void> valid =
        VisitOperations(placed->operations, [&](BatchOperation operation) -> Result<void> {
          const std::string add = IsAdd(operation) ? AsUncommittedAdd(operation.value) : "";
          operation.value = add.empty() ? operation.value : add;
          last_own = last_own.Next();
          InsertOperation(operation, last_own, insertions, {.setup = engine->core().state.setup});
          insertions.Drain();
          return {};
        });
    if (failure && !valid) {  // With its keyspace's prefix, a key is too long.
      failure = Error{ErrorCode::kInvalidArgument, valid.error().context};
    }
    if (next_options) {
      sections.push_back({.begin = operations.size(), .options = *next_options});
      next_options.reset();
    }
    operations.append(placed->operations);
    keyspaces.insert(keyspaces.end(), placed->keyspaces.begin(), placed->keyspaces.end());
  }

  const std::shared_ptr<Engine> engine;
  const Snapshot snapshot;
  std::optional<internal::DatabaseHandle> handle;  // The current keyspace. Set by Begin.
  std::string operations;                          // With stored keys.
  std::vector<Keyspaces::Reference> keyspaces;     // The keyspaces written to.
  std::shared_ptr<Memtable> own_writes;            // Null before the first write.
  std::vector<Section> sections;  // Operations before the first have the commit's options.
  std::optional<WriteOptions> next_options;  // The next write starts a section with these.
  bool has_applied_expiry = false;
  SequenceNumber last_own = kFirstOwnSequence;
  const std::shared_ptr<ReadSet> reads = std::make_shared<ReadSet>();
  KeySet scan_bounds;
};

// The database's default may be either durability, so it ranks between them.
std::optional<Durability> StrongerDurability(std::optional<Durability> a,
                                             std::optional<Durability> b) {
  return a == Durability::kDisk || b == Durability::kProcess ? a : b;
}

WriteOptions CommitOptions(const LocalTransaction& state, WriteOptions options) {
  for (const auto& section : state.sections) {
    options.durability = StrongerDurability(options.durability, section.options.durability);
    options.applied_index = std::max(options.applied_index, section.options.applied_index);
  }
  return options;
}

// Starts the time to live of each value.
void ApplyExpiry(LocalTransaction& state, const WriteOptions& commit) {
  const auto expires = [](const auto& section) { return section.options.expire_after.has_value(); };
  if (!commit.expire_after && std::ranges::none_of(state.sections, expires)) {
    return;
  }
  const UnixTime now = state.engine->UnixNow();
  std::string operations;
  std::size_t begin = 0;
  auto lifetime = commit.expire_after;
  const auto copy_until = [&](std::size_t end) {
    const auto part = std::string_view(state.operations).substr(begin, end - begin);
    if (lifetime) {
      operations.append(WithLifetimes(part, now, *lifetime));
    } else {
      operations.append(part);
    }
    begin = end;
  };
  for (const auto& section : state.sections) {
    copy_until(section.begin);
    lifetime = section.options.expire_after;
  }
  copy_until(state.operations.size());
  state.operations = std::move(operations);
}

// All writers wait for the commit leader, so it hands a transaction that needs a download back
// to its own thread, which validates against the tables. If flushes keep overtaking that, the
// leader downloads after all.
Result<void> ValidateAndWrite(const LocalTransaction& state, const WriteOptions& options) {
  using enum ReadSet::Sources;
  constexpr int kHandBacksMax = 4;
  Engine& engine = *state.engine;
  const SequenceNumber snapshot{state.snapshot.sequence()};
  std::shared_ptr<const View> validated;
  for (int round = 0;; ++round) {
    std::shared_ptr<const View> handed_back;
    const std::function<Result<void>()> check = [&]() -> Result<void> {
      std::shared_ptr<const View> view = engine.CurrentViewReference();
      const bool needs_tables = state.reads->NeedsTables(*view, snapshot, validated.get());
      std::optional<LocalReadScope> local;
      if (round < kHandBacksMax) {
        local.emplace();
      }
      Result<void> valid = state.reads->Validate(*view, snapshot, engine.UnixNow(),
                                                 needs_tables ? kMemoryAndTables : kMemory);
      if (!valid && local && local->has_given_up()) {
        handed_back = std::move(view);
      }
      return valid;
    };
    CommitRequest request;
    request.operations = state.operations;
    request.keyspaces = state.keyspaces;
    request.precondition = &check;
    Result<void> written = engine.Write(request, options);
    if (handed_back == nullptr) {
      return written;
    }
    validated = std::move(handed_back);
    FIRN_TRY(state.reads->Validate(*validated, snapshot, engine.UnixNow(), kTables));
  }
}

void AddScanBounds(KeySet& keys, const ScanOptions& stored, ScanScope scope) {
  if (const Result<ScanBounds> bounds = BoundsOf(stored)) {
    for (ScanBounds& range : RangesInScope(*bounds, scope)) {
      keys.AddRange(std::move(range));
    }
  }
}

Iterator LocalTransaction::NewIterator(const ScanOptions& options) {
  ScanOptions stored = handle->Stored(options);
  stored.snapshot = &snapshot;
  if (records_scan_bounds) [[unlikely]] {
    AddScanBounds(scan_bounds, stored, handle->scope());
  }
  auto iterator = engine->core().reads.NewIterator(
      stored, handle->scope(), failure ? handle->CheckKeyspace() : failure, ViewWithOwnWrites());
  iterator->TrackReads(reads);
  return Iterator(std::move(iterator));
}

Result<void> LocalTransaction::Commit(const WriteOptions& options) {
  if (operations.empty()) {
    return {};  // Read-only: all reads came from one snapshot.
  }
  if (!std::exchange(has_applied_expiry, true)) {  // The gate may send a commit back.
    ApplyExpiry(*this, options);
  }
  return ValidateAndWrite(*this, CommitOptions(*this, options));
}

TransactionKeys LocalTransaction::UsedKeys() const {
  TransactionKeys keys{.used = {}, .scan_bounds = scan_bounds};
  for (ScanBounds& range : reads->ToRanges()) {
    keys.used.reads.AddRange(std::move(range));
  }
  keys.used.writes.AddWrites(operations);
  for (std::string& key : KeysRenewedBy(operations)) {
    keys.used.renewed.insert(std::move(key));
  }
  return keys;
}

}  // namespace

std::unique_ptr<internal::OpenTransaction> BeginLocalTransaction(
    const internal::DatabaseHandle& database) {
  return std::make_unique<LocalTransaction>(database);
}

}  // namespace firn
