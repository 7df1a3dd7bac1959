// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::Transaction. Writes go to a pending batch and to a private memtable on top of
// the View (db/tree/view.h), so all reads and writes behave as in the database. Reads are recorded
// and validated at commit (db/read/read_set.h).
#include "firn/transaction.h"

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
#include "db/read/count_keys.h"
#include "db/read/snapshot_handle.h"
#include "db/transaction_keys.h"
#include "db/version/local_read_scope.h"
#include "db/write/insert_operation.h"
#include "wal/operations.h"

namespace firn {

class internal::OpenTransaction {
 public:
  // The options of the operations from byte offset `begin` onwards.
  struct Section {
    std::size_t begin;
    WriteOptions options;
  };

  explicit OpenTransaction(const DatabaseHandle& database)
      : engine(database.engine_reference()), snapshot(engine->TakeSnapshot()) {}

  // The View changes with other writes, but the snapshot fixes what is visible.
  std::shared_ptr<const View> ViewWithOwnWrites() const {
    const std::shared_ptr<const View>& pinned = snapshot.handle().view();
    std::shared_ptr<const View> view = pinned != nullptr ? pinned : engine->CurrentViewReference();
    return own_writes == nullptr ? view : WithOwnWrites(*view, own_writes, last_own);
  }

  // Adds the batch's operations to the current keyspace.
  [[gnu::visibility("hidden")]] void Write(const WriteBatch& batch) {
    Result<PlacedBatch> placed = handle->Place(batch);
    if (!placed) {
      failure = failure ? Result<void>(std::move(placed).error()) : failure;
      return;
    }
    if (own_writes == nullptr) {
      own_writes = std::make_shared<Memtable>();
    }
    InsertionQueue insertions(*own_writes);
    const Result<void> valid =
        VisitOperations(placed->operations, [&](const BatchOperation& operation) -> Result<void> {
          last_own = last_own.Next();
          InsertOperation(operation, last_own, insertions, {.clock = engine->clock()});
          return {};
        });
    insertions.Drain();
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
  std::optional<DatabaseHandle> handle;         // The current keyspace. Set by Begin.
  std::string operations;                       // With stored keys.
  std::vector<Keyspaces::Reference> keyspaces;  // The keyspaces written to.
  std::shared_ptr<Memtable> own_writes;         // Null before the first write.
  std::vector<Section> sections;  // Operations before the first have the commit's options.
  std::optional<WriteOptions> next_options;  // The next write starts a section with these.
  SequenceNumber last_own = kFirstOwnSequence;
  const std::shared_ptr<ReadSet> reads = std::make_shared<ReadSet>();
  std::optional<KeySet> scan_bounds;  // Set by RecordScanBounds.
  Result<void> failure;               // The first error.
  bool has_ended = false;
};

namespace {

Result<std::optional<std::string>> ReadKey(const internal::OpenTransaction& state,
                                           std::string_view key, ReadMode mode) {
  FIRN_TRY(state.failure);
  std::string buffer;
  FIRN_TRY_ASSIGN(key, state.handle->StoredKey(key, buffer));
  return state.engine->core().reads.GetIn(*state.ViewWithOwnWrites(), key,
                                          {state.snapshot.sequence()}, *state.reads, mode);
}

template <typename Fill>
void WriteOne(internal::OpenTransaction& transaction, Fill&& fill) {
  WriteBatch batch;
  fill(batch);
  transaction.Write(batch);
}

// The database's default may be either durability, so it ranks between them.
std::optional<Durability> StrongerDurability(std::optional<Durability> a,
                                             std::optional<Durability> b) {
  return a == Durability::kDisk || b == Durability::kProcess ? a : b;
}

WriteOptions CommitOptions(const internal::OpenTransaction& state, WriteOptions options) {
  for (const auto& section : state.sections) {
    options.durability = StrongerDurability(options.durability, section.options.durability);
    options.applied_index = std::max(options.applied_index, section.options.applied_index);
  }
  return options;
}

// Starts the time to live of each value.
void ApplyExpiry(internal::OpenTransaction& state, const WriteOptions& commit) {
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
Result<void> ValidateAndWrite(const internal::OpenTransaction& state, const WriteOptions& options) {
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

}  // namespace

void RecordScanBounds(Transaction& transaction) { transaction.handle().scan_bounds.emplace(); }

TransactionKeys KeysUsedBy(Transaction& transaction) {
  const internal::OpenTransaction& state = transaction.handle();
  TransactionKeys keys{.used = {}, .scan_bounds = state.scan_bounds.value_or(KeySet())};
  for (ScanBounds& range : state.reads->ToRanges()) {
    keys.used.reads.AddRange(std::move(range));
  }
  keys.used.writes.AddWrites(state.operations);
  return keys;
}

Transaction::Transaction(std::unique_ptr<internal::OpenTransaction> implementation)
    : implementation_(std::move(implementation)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

Transaction Database::Begin() const {
  Transaction transaction(std::make_unique<internal::OpenTransaction>(handle()));
  transaction.For(*this);
  return transaction;
}

// A keyspace of another database makes later calls fail.
Transaction& Transaction::For(const Database& keyspace) {
  internal::OpenTransaction& state = *implementation_;
  if (&keyspace.handle().engine() != state.engine.get() && state.failure) {
    state.failure = internal::OtherDatabase();
  }
  state.handle.emplace(state.engine, keyspace.handle().keyspace(),
                       internal::DatabaseHandle::OnDestruction::kLeavesOpen);
  return *this;
}

Transaction& Transaction::SetWriteOptions(const WriteOptions& options) {
  implementation_->next_options = options;
  return *this;
}

Result<std::optional<std::string>> Transaction::Get(std::string_view key) {
  return ReadKey(*implementation_, key, ReadMode::kValues);
}

Result<bool> Transaction::Contains(std::string_view key) {
  FIRN_TRY_ASSIGN(const auto value, ReadKey(*implementation_, key, ReadMode::kKeysOnly));
  return value.has_value();
}

Result<std::uint64_t> Transaction::Count(const ScanOptions& range) {
  return CountKeys(NewIterator(range));
}

Iterator Transaction::NewIterator(const ScanOptions& options) {
  internal::OpenTransaction& state = *implementation_;
  ScanOptions stored = state.handle->Stored(options);
  stored.snapshot = &state.snapshot;
  if (state.scan_bounds) [[unlikely]] {
    AddScanBounds(*state.scan_bounds, stored, state.handle->scope());
  }
  auto iterator = state.engine->core().reads.NewIterator(
      stored, state.handle->scope(), state.failure ? state.handle->CheckKeyspace() : state.failure,
      state.ViewWithOwnWrites());
  iterator->TrackReads(state.reads);
  return Iterator(std::move(iterator));
}

Result<void> Transaction::Commit(const WriteOptions& options) {
  internal::OpenTransaction& state = *implementation_;
  if (std::exchange(state.has_ended, true)) {
    return Error{ErrorCode::kInvalidArgument, "the transaction has ended: start a new one"};
  }
  FIRN_TRY(state.failure);
  if (state.operations.empty()) {
    return {};  // Read-only: all reads came from one snapshot.
  }
  ApplyExpiry(state, options);
  return ValidateAndWrite(state, CommitOptions(state, options));
}

ScanRange Transaction::Scan(const ScanOptions& options) {
  return ScanRange(NewIterator(options), options.reverse);
}

void Transaction::Put(std::string_view key, std::string_view value) {
  WriteOne(*implementation_, [&](WriteBatch& batch) { batch.Put(key, value); });
}
void Transaction::Delete(std::string_view key) {
  WriteOne(*implementation_, [&](WriteBatch& batch) { batch.Delete(key); });
}
void Transaction::DeleteRange(std::string_view lower, std::optional<std::string_view> upper) {
  WriteOne(*implementation_, [&](WriteBatch& batch) { batch.DeleteRange(lower, upper); });
}
void Transaction::Merge(std::string_view key, std::string_view operand) {
  WriteOne(*implementation_, [&](WriteBatch& batch) { batch.Merge(key, operand); });
}
void Transaction::Add(std::string_view key, std::int64_t number) {
  WriteOne(*implementation_, [&](WriteBatch& batch) { batch.Add(key, number); });
}
void Transaction::Append(std::string_view key, std::string_view bytes) {
  WriteOne(*implementation_, [&](WriteBatch& batch) { batch.Append(key, bytes); });
}

}  // namespace firn
