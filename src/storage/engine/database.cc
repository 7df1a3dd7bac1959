// SPDX-License-Identifier: Apache-2.0
//
// The public face: every member function checks nothing and decides nothing, it hands over to
// Engine, by way of DatabaseHandle where there are keys in it.
#include "firn/database.h"

#include "firn/resources.h"

#include <utility>

#include "base/propagate.h"
#include "base/random.h"
#include "io/posix_file_system.h"
#include "io/volatile_file_system.h"
#include "storage/engine/change_log.h"
#include "storage/engine/database_handle.h"
#include "storage/engine/open_bulk_load.h"
#include "storage/engine/open_transaction.h"
#include "storage/engine/shared_resources.h"
#include "storage/engine/snapshot_handle.h"

namespace firn {

Snapshot::Snapshot(std::shared_ptr<const internal::SnapshotHandle> handle)
    : handle_(std::move(handle)) {}

std::uint64_t Snapshot::sequence() const { return handle_->sequence().value; }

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
  FIRN_TRY_ASSIGN(std::shared_ptr<Engine> engine,
                  Engine::Open(std::move(environment), directory, used));
  engine->LookForKeyspaces();
  return Database(std::make_unique<internal::DatabaseHandle>(std::move(engine)));
}

Database::Database(std::unique_ptr<internal::DatabaseHandle> handle) : handle_(std::move(handle)) {}
Database::Database(Database&&) noexcept = default;
Database& Database::operator=(Database&&) noexcept = default;
Database::~Database() = default;

Result<Database> Database::Keyspace(std::string_view name) const {
  FIRN_TRY_ASSIGN(firn::Keyspaces::Reference keyspace, handle_->engine().OpenKeyspace(name));
  return Database(
      std::make_unique<internal::DatabaseHandle>(handle_->engine_reference(), std::move(keyspace),
                                                 internal::DatabaseHandle::Ending::kLeavesOpen));
}

Result<Database> Database::Keyspace(std::string_view name, const KeyspaceOptions& options) const {
  FIRN_TRY(handle_->engine().SetKeyspaceOptions(name, options));
  return Keyspace(name);
}

Result<void> Database::DropKeyspace(std::string_view name) {
  return handle_->engine().DropKeyspace(name);
}

Result<std::vector<std::string>> Database::Keyspaces() const {
  return firn::Keyspaces::Names(handle_->engine());
}

Result<void> Database::Close() { return handle_->Close(); }

Result<void> Database::Put(std::string_view key, std::string_view value,
                           const WriteOptions& options) {
  if (options.expire_after) [[unlikely]] {
    WriteBatch batch;
    batch.Put(key, value);
    return handle_->Write(batch, options);
  }
  CommitRequest request;
  request.key = key;
  request.value = value;
  return handle_->Write(request, options);
}

Result<void> Database::Merge(std::string_view key, std::string_view operand,
                             const WriteOptions& options) {
  WriteBatch batch;
  batch.Merge(key, operand);
  return handle_->Write(batch, options);
}

Result<void> Database::Add(std::string_view key, std::int64_t number, const WriteOptions& options) {
  WriteBatch batch;
  batch.Add(key, number);
  return handle_->Write(batch, options);
}

Result<void> Database::Append(std::string_view key, std::string_view bytes,
                              const WriteOptions& options) {
  WriteBatch batch;
  batch.Append(key, bytes);
  return handle_->Write(batch, options);
}

Result<void> Database::Delete(std::string_view key, const WriteOptions& options) {
  CommitRequest request;
  request.kind = Kind::kDelete;
  request.key = key;
  return handle_->Write(request, options);
}

Result<void> Database::DeleteRange(std::string_view lower, std::optional<std::string_view> upper,
                                   const WriteOptions& options) {
  WriteBatch batch;
  batch.DeleteRange(lower, upper);
  return handle_->Write(batch, options);
}

Result<void> Database::Write(const WriteBatch& batch, const WriteOptions& options) {
  if (options.expire_after) {
    return Error{ErrorCode::kInvalidArgument,
                 "write option expire_after is for single writes: a batch tells it of each entry"};
  }
  return batch.empty() ? Result<void>() : handle_->Write(batch, options);
}

Result<ChangeStream> Database::ChangesSince(std::uint64_t sequence) const {
  return ChangeStream(std::make_unique<internal::ChangeReader>(handle_->engine_reference(),
                                                               SequenceNumber{sequence}));
}

Result<BulkLoad> Database::BeginBulkLoad() {
  FIRN_TRY_ASSIGN(const SequenceNumber sequence, handle_->engine().ReserveSequence());
  return BulkLoad(std::make_unique<internal::OpenBulkLoad>(handle_->engine_reference(),
                                                           handle_->keyspace(), sequence));
}

Result<BackupInfo> Database::Backup(const std::string& folder) {
  return handle_->engine().Backup(folder);
}

Result<void> Database::SetOptions(const ChangedOptions& changed) {
  return handle_->engine().SetOptions(changed);
}

Result<void> Database::Sync() { return handle_->engine().Sync(); }

Result<std::optional<std::string>> Database::Get(std::string_view key,
                                                 const ReadOptions& options) const {
  return handle_->WithKey(key, [&](std::string_view stored) -> Result<std::optional<std::string>> {
    FIRN_TRY_ASSIGN(TracedRead read, handle_->engine().Get(stored, options));
    return std::move(read.value);
  });
}

Result<std::optional<PinnedValue>> Database::GetPinned(std::string_view key,
                                                       const ReadOptions& options) const {
  return handle_->WithKey(
      key, [&](std::string_view stored) { return handle_->engine().GetPinned(stored, options); });
}

Result<std::vector<std::optional<std::string>>> Database::MultiGet(
    std::span<const std::string_view> keys, const ReadOptions& options) const {
  return handle_->MultiGet(keys, options);
}

Transaction Database::Begin() const {
  return Transaction(std::make_unique<internal::OpenTransaction>(handle_->engine_reference(),
                                                                 handle_->keyspace()));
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

Snapshot Database::TakeSnapshot() const { return handle_->engine().TakeSnapshot(); }

Iterator Database::NewIterator(const ScanOptions& options) const {
  return handle_->NewIterator(options);
}

ScanRange Database::Scan(const ScanOptions& options) const {
  return ScanRange(NewIterator(options), options.reverse);
}

Result<FlushResult> Database::Flush() { return handle_->engine().Flush(); }

Result<CompactionResult> Database::CompactRange(const ScanOptions& range) {
  return handle_->engine().CompactRange(handle_->Stored(range));
}

Result<CompactionResult> Database::CompactRange(std::string_view lower,
                                                std::optional<std::string_view> upper) {
  ScanOptions range;
  range.lower = lower;
  range.upper = upper;
  return CompactRange(range);
}

Result<CompactionResult> Database::CompactLevel(int level) {
  return handle_->engine().CompactLevel(level);
}

Result<void> Database::Checkpoint(const std::string& directory) {
  FIRN_TRY(handle_->engine().Checkpoint(directory));
  return {};
}

Result<std::uint64_t> Database::Verify() const { return handle_->engine().Verify(); }

Result<RangeEstimate> Database::Estimate(std::string_view lower,
                                         std::optional<std::string_view> upper) const {
  ScanOptions range;
  range.lower = lower;
  range.upper = upper;
  return handle_->engine().Estimate(handle_->Stored(range));
}

std::vector<LevelInfo> Database::Levels() const { return handle_->engine().Levels(); }

Statistics Database::GetStatistics() const {
  return handle_->engine().is_inherited() ? Statistics{} : handle_->engine().GetStatistics();
}

std::uint64_t Database::AppliedIndex() const { return handle_->engine().AppliedIndex(); }

Transaction& Transaction::For(const Database& keyspace) {
  implementation_->SetKeyspace(*keyspace.handle_);
  return *this;
}

WriteBatch& WriteBatch::For(const Database& keyspace) {
  sections_.push_back({.begin = operations_.size(),
                       .is_for_writer = false,
                       .keyspace = keyspace.handle_->keyspace(),
                       .engine = &keyspace.handle_->engine()});
  return *this;
}

}  // namespace firn
