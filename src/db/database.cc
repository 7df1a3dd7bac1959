// SPDX-License-Identifier: Apache-2.0
//
// The public Database API. It forwards to Engine, through DatabaseHandle when user keys must be
// translated to stored keys.
#include "db/database.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "db/engine.h"
#include "db/open.h"
#include "db/shared_resources.h"
#include "env/posix_file_system.h"
#include "env/volatile_file_system.h"
#include "firn/database.h"
#include "firn/resources.h"
#include "format/entry.h"
#include "format/operand.h"
#include "wal/operations.h"

namespace firn {

// --- Database.

const internal::DatabaseHandle& internal::ClosedHandle() {
  struct Closed {
    internal::DatabaseHandle handle{MakeClosedEngine(
        {.files = std::make_shared<VolatileFileSystem>(), .scheduler = MakeThreadScheduler()})};
  };
  static constinit OncePerProcess<Closed> closed;
  return closed.Get().handle;
}

Snapshot::Snapshot(std::shared_ptr<const internal::SnapshotHandle> handle)
    : handle_(std::move(handle)) {}

std::uint64_t Snapshot::sequence() const { return handle().sequence().value; }

Result<Database> Database::Open(const std::string& directory, const Options& options) {
  return Open(directory, options, {});
}

Result<Database> Database::Open(const std::string& directory, const Options& options,
                                const MergeOperators& merge_operators) {
  Environment environment{.files = PosixFileSystem(),
                          .scheduler = options.resources != nullptr
                                           ? options.resources->shared().MakeScheduler()
                                           : MakeThreadScheduler(),
                          .seed = EntropySeed(),
                          .merge_operators = merge_operators};
  Options used = options;
  if (options.in_memory) {
    environment.copies = std::exchange(environment.files, std::make_shared<VolatileFileSystem>());
    used.wal = false;
    used.durability = Durability::kProcess;
  }
  environment.logs_events = !options.in_memory;
  environment.holds_reserve = !options.in_memory;
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  Engine::Open(std::move(environment), directory, used));
  engine->keyspaces().Load();
  return Database(std::make_unique<internal::DatabaseHandle>(std::move(engine)));
}

Database::Database(std::unique_ptr<internal::DatabaseHandle> handle) : handle_(std::move(handle)) {}
Database::Database() noexcept = default;
Database::Database(Database&&) noexcept = default;
Database& Database::operator=(Database&&) noexcept = default;
Database::~Database() = default;

bool Database::is_open() const { return handle_ != nullptr && handle_->engine().IsOpen(); }

Result<Database> Database::Keyspace(std::string_view name) const {
  FIRN_TRY_ASSIGN(firn::Keyspaces::Reference keyspace, handle().engine().keyspaces().Open(name));
  return Database(std::make_unique<internal::DatabaseHandle>(
      handle().engine_reference(), std::move(keyspace),
      internal::DatabaseHandle::OnDestruction::kLeavesOpen));
}

Result<Database> Database::Keyspace(std::string_view name, const KeyspaceOptions& options) const {
  FIRN_TRY(handle().engine().keyspaces().SetOptions(name, options));
  return Keyspace(name);
}

Result<void> Database::DropKeyspace(std::string_view name) {
  return handle().engine().keyspaces().Drop(name);
}

Result<std::vector<std::string>> Database::Keyspaces() const {
  return handle().engine().keyspaces().Names();
}

Result<void> Database::Close() {
  return handle().keyspace() == nullptr ? handle().engine().Close() : Sync();
}

Result<void> Database::Put(std::string_view key, std::string_view value,
                           const WriteOptions& options) {
  if (options.expire_after) [[unlikely]] {
    WriteBatch batch;
    batch.Put(key, value);
    return handle().Write(batch, options);
  }
  CommitRequest request;
  request.key = key;
  request.value = value;
  return handle().Write(request, options);
}

Result<void> Database::Merge(std::string_view key, std::string_view operand,
                             const WriteOptions& options) {
  WriteBatch batch;
  batch.Merge(key, operand);
  return handle().Write(batch, options);
}

Result<void> Database::Add(std::string_view key, std::int64_t number, const WriteOptions& options) {
  WriteBatch batch;
  batch.Add(key, number);
  return handle().Write(batch, options);
}

Result<void> Database::Append(std::string_view key, std::string_view bytes,
                              const WriteOptions& options) {
  WriteBatch batch;
  batch.Append(key, bytes);
  return handle().Write(batch, options);
}

Result<void> Database::Delete(std::string_view key, const WriteOptions& options) {
  CommitRequest request;
  request.kind = Kind::kDelete;
  request.key = key;
  return handle().Write(request, options);
}

Result<void> Database::DeleteRange(std::string_view lower, std::optional<std::string_view> upper,
                                   const WriteOptions& options) {
  WriteBatch batch;
  batch.DeleteRange(lower, upper);
  return handle().Write(batch, options);
}

Result<void> Database::Write(const WriteBatch& batch, const WriteOptions& options) {
  if (options.expire_after) {
    return Error{ErrorCode::kInvalidArgument,
                 "write option expire_after does not apply to batches: set the expiry on each put"};
  }
  return batch.empty() ? Result<void>() : handle().Write(batch, options);
}

Result<BackupInfo> Database::Backup(const std::string& folder) {
  return handle().engine().Backup(folder);
}

Result<void> Database::SetOptions(const MutableOptions& changed) {
  return handle().engine().SetOptions(changed);
}

Result<void> Database::Sync() { return handle().engine().Sync(); }

Result<std::optional<std::string>> Database::Get(std::string_view key,
                                                 const ReadOptions& options) const {
  std::string buffer;
  FIRN_TRY_ASSIGN(key, handle().StoredKey(key, buffer));
  FIRN_TRY_ASSIGN(TracedRead read, handle().engine().Get(key, options));
  return std::move(read.value);
}

Result<std::optional<PinnedValue>> Database::GetPinned(std::string_view key,
                                                       const ReadOptions& options) const {
  std::string buffer;
  FIRN_TRY_ASSIGN(key, handle().StoredKey(key, buffer));
  return handle().engine().GetPinned(key, options);
}

Result<std::vector<std::optional<std::string>>> Database::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options) const {
  FIRN_TRY(handle().CheckKeyspace());
  if (handle().keyspace() == nullptr) {
    if (std::ranges::any_of(keys, IsKeyspaceKey)) {
      return internal::ReservedKey();
    }
    return handle().engine().MultiGet(keys, options);
  }
  std::vector<std::string> stored;
  stored.reserve(keys.size());
  for (const std::string_view key : keys) {
    stored.push_back(handle().keyspace()->prefix + std::string(key));
  }
  const std::vector<std::string_view> views(stored.begin(), stored.end());
  return handle().engine().MultiGet(views, options);
}

Result<void> Database::Transact(const std::function<Result<void>(Transaction&)>& body,
                                const WriteOptions& options) const {
  for (;;) {
    Transaction transaction = Begin();
    FIRN_TRY(body(transaction));
    Result<void> committed = transaction.Commit(options);
    if (committed || committed.error().code != ErrorCode::kConflict) {
      return committed;
    }
  }
}

Snapshot Database::TakeSnapshot() const { return handle().engine().TakeSnapshot(); }

Iterator Database::NewIterator(const ScanOptions& options) const {
  return Iterator(handle().engine().NewSequencedIterator(handle().Stored(options), handle().scope(),
                                                         handle().CheckKeyspace()));
}

ScanRange Database::Scan(const ScanOptions& options) const {
  return ScanRange(NewIterator(options), options.reverse);
}

Result<FlushResult> Database::Flush() { return handle().engine().Flush(); }

Result<CompactionResult> Database::CompactRange(const ScanOptions& range) {
  return handle().engine().CompactRange(handle().Stored(range));
}

Result<CompactionResult> Database::CompactRange(std::string_view lower,
                                                std::optional<std::string_view> upper) {
  return CompactRange({.lower = std::string(lower), .upper = std::optional<std::string>(upper)});
}

Result<CompactionResult> Database::CompactLevel(int level) {
  return handle().engine().CompactLevel(level);
}

Result<void> Database::Checkpoint(const std::string& directory) {
  FIRN_TRY(handle().engine().Checkpoint(directory));
  return {};
}

Result<std::uint64_t> Database::Verify() const { return handle().engine().Verify(); }

Result<void> Database::SetScrub(const ScrubOptions& options) {
  return handle().engine().SetScrub(options);
}

ScrubStatus Database::GetScrubStatus() const {
  return handle().engine().is_inherited() ? ScrubStatus{} : handle().engine().GetScrubStatus();
}

Result<RangeEstimate> Database::Estimate(std::string_view lower,
                                         std::optional<std::string_view> upper) const {
  ScanOptions range;
  range.lower = lower;
  range.upper = upper;
  return handle().engine().Estimate(handle().Stored(range));
}

std::vector<LevelInfo> Database::Levels() const { return handle().engine().Levels(); }

Statistics Database::GetStatistics() const {
  return handle().engine().is_inherited() ? Statistics{} : handle().engine().GetStatistics();
}

std::uint64_t Database::AppliedIndex() const { return handle().engine().AppliedIndex(); }

WriteBatch& WriteBatch::For(const Database& keyspace) {
  sections_.push_back({.begin = operations_.size(),
                       .is_for_writer = false,
                       .keyspace = keyspace.handle().keyspace(),
                       .engine = &keyspace.handle().engine()});
  return *this;
}

}  // namespace firn

namespace firn::internal {

// --- Database handle.

Error ReservedKey() {
  return {ErrorCode::kInvalidArgument,
          "the key starts with the 8-byte prefix reserved for keyspaces"};
}

Error OtherDatabase() {
  return {ErrorCode::kInvalidArgument, "the keyspace belongs to a different database"};
}

namespace {

// Rewrites operations to use stored keys.
class Placement {
 public:
  // `lifetime`, if set, overrides the keyspace's default TTL.
  Placement(std::size_t bytes, UnixTime now, std::optional<std::chrono::milliseconds> lifetime)
      : now_(now), lifetime_(lifetime) {
    operations_.reserve(bytes + bytes / 4);
  }

  // A null `keyspace` means the database's own keys.
  Result<void> Add(std::string_view operations, const Keyspace* keyspace) {
    return VisitOperations(operations, [&](const BatchOperation& operation) {
      return keyspace != nullptr ? AddTo(*keyspace, operation) : AddPlain(operation);
    });
  }
  std::string Take() && { return std::move(operations_); }

 private:
  Result<void> AddTo(const Keyspace& keyspace, const BatchOperation& operation) {
    const std::string key = keyspace.prefix + std::string(operation.key);
    switch (operation.kind) {
      case Kind::kDelete: EncodeDelete(operations_, key); break;
      case Kind::kRangeDelete:
        EncodeRangeDelete(
            operations_, key,
            operation.reaches_end ? keyspace.end : keyspace.prefix + std::string(operation.value));
        break;
      default: AddValue(key, operation, LifetimeIn(keyspace));
    }
    return {};
  }

  Result<void> AddPlain(const BatchOperation& operation) {
    if (operation.kind == Kind::kRangeDelete) {
      AddAroundKeyspaces(operation.Tombstone({}));
      return {};
    }
    if (IsKeyspaceKey(operation.key)) {
      return ReservedKey();
    }
    if (operation.kind == Kind::kDelete) {
      EncodeDelete(operations_, operation.key);
    } else {
      AddValue(operation.key, operation, lifetime_);
    }
    return {};
  }

  std::optional<std::chrono::milliseconds> LifetimeIn(const Keyspace& keyspace) const {
    const std::chrono::milliseconds after(keyspace.expire_after_ms);
    return lifetime_ || after.count() <= 0 ? lifetime_ : after;
  }

  // An entry with an explicit expiry keeps it.
  void AddValue(std::string_view key, const BatchOperation& operation,
                std::optional<std::chrono::milliseconds> lifetime) {
    if (lifetime && operation.kind == Kind::kPut) {
      EncodePut(operations_, key, WithExpiry(EndAfter(now_, *lifetime), operation.value),
                Kind::kPutWithExpiry);
    } else if (lifetime && operation.kind == Kind::kMerge) {
      // A transaction may read the operand before the engine stamps its write time.
      const std::string operand = WithLifetime(operation.value, *lifetime);
      EncodePut(operations_, key, WithWriteTime(operand, now_), Kind::kMerge);
    } else {
      EncodePut(operations_, key, operation.value, operation.kind);
    }
  }

  // Splits the range to exclude the keys of keyspaces.
  void AddAroundKeyspaces(const RangeTombstone& range) {
    if (range.lower < kKeyspaceMark) {
      EncodeRangeDelete(operations_, range.lower,
                        std::min(range.upper.value_or(kKeyspaceMark), kKeyspaceMark));
    }
    if (!range.upper || *range.upper > kKeyspacesEnd) {
      EncodeRangeDelete(operations_, std::max(range.lower, kKeyspacesEnd), range.upper);
    }
  }

  std::string operations_;
  const UnixTime now_;
  const std::optional<std::chrono::milliseconds> lifetime_;
};

}  // namespace

Result<void> DatabaseHandle::CheckKeyspace() const {
  if (keyspace_ != nullptr && keyspace_->is_dropped.load(std::memory_order_relaxed)) {
    return DroppedKeyspace(*keyspace_);
  }
  return {};
}

Result<void> DatabaseHandle::Write(CommitRequest& request, const WriteOptions& options) const {
  if (keyspace_ != nullptr && keyspace_->expire_after_ms > 0 && request.kind == Kind::kPut) {
    WriteBatch batch;
    batch.Put(request.key, request.value);
    return Write(batch, options);
  }
  std::string buffer;
  FIRN_TRY_ASSIGN(request.key, StoredKey(request.key, buffer));
  request.keyspaces = {&keyspace_, keyspace_ != nullptr ? 1u : 0u};
  return engine_->Write(request, options);
}

Result<void> DatabaseHandle::Write(const WriteBatch& batch, const WriteOptions& options) const {
  CommitRequest request;
  request.operations = batch.encoded();
  if (keyspace_ == nullptr && batch.sections_.empty() && !batch.meets_keyspaces_ &&
      !options.expire_after) [[likely]] {
    return engine_->Write(request, options);
  }
  FIRN_TRY_ASSIGN(const PlacedBatch placed, Place(batch, options.expire_after));
  if (placed.operations.empty()) {  // A request without operations would put the empty key.
    return engine_->CheckOpen();
  }
  request.operations = placed.operations;
  request.keyspaces = placed.keyspaces;
  return engine_->Write(request, options);
}

Result<PlacedBatch> DatabaseHandle::Place(const WriteBatch& batch,
                                          std::optional<std::chrono::milliseconds> lifetime) const {
  const std::string_view operations = batch.encoded();
  Placement placement(operations.size(), engine_->UnixNow(), lifetime);
  std::vector<Keyspaces::Reference> keyspaces;
  const auto add = [&](std::size_t begin, std::size_t end, const Keyspaces::Reference& keyspace) {
    if (keyspace != nullptr && begin < end) {
      keyspaces.push_back(keyspace);
    }
    return placement.Add(operations.substr(begin, end - begin), keyspace.get());
  };
  const auto& sections = batch.sections_;
  FIRN_TRY(add(0, sections.empty() ? operations.size() : sections.front().begin, keyspace_));
  for (std::size_t i = 0; i < sections.size(); ++i) {
    const std::size_t end = i + 1 < sections.size() ? sections[i + 1].begin : operations.size();
    if (!sections[i].is_for_writer && sections[i].engine != engine_.get()) {
      return OtherDatabase();
    }
    FIRN_TRY(
        add(sections[i].begin, end, sections[i].is_for_writer ? keyspace_ : sections[i].keyspace));
  }
  return PlacedBatch{.operations = std::move(placement).Take(), .keyspaces = std::move(keyspaces)};
}

ScanOptions DatabaseHandle::Stored(const ScanOptions& options) const {
  ScanOptions stored = options;
  if (keyspace_ == nullptr) {
    return stored;
  }
  if (!options.prefix.empty()) {
    stored.prefix = keyspace_->prefix + options.prefix;
    return stored;
  }
  stored.lower = keyspace_->prefix + options.lower;
  stored.upper = options.upper ? keyspace_->prefix + *options.upper : keyspace_->end;
  return stored;
}

}  // namespace firn::internal
