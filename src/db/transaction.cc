// SPDX-License-Identifier: Apache-2.0
#include "db/transaction.h"

#include <utility>

#include "base/check.h"
#include "firn/transaction.h"
#include "wal/operations.h"

namespace firn::internal {

OpenTransaction::OpenTransaction(std::shared_ptr<Engine> engine, Keyspaces::Reference keyspace)
    : engine_(std::move(engine)),
      snapshot_(engine_->TakeSnapshot()),
      keyspace_(std::move(keyspace)) {}

// The View changes with other writes, but the snapshot fixes what is visible.
std::shared_ptr<const View> OpenTransaction::ViewWithOwnWrites() {
  std::shared_ptr<const View> view = engine_->CurrentViewReference();
  return own_writes_ == nullptr ? view : WithOwnWrites(*view, own_writes_, last_own_);
}

void OpenTransaction::SetKeyspace(const DatabaseHandle& keyspace) {
  if (&keyspace.engine() != engine_.get()) {
    failure_ = failure_ ? Result<void>(OtherDatabase()) : failure_;
  }
  keyspace_ = keyspace.keyspace();
}

Result<std::optional<std::string>> OpenTransaction::Get(std::string_view key) {
  FIRN_TRY(failure_);
  const DatabaseHandle handle(engine_, keyspace_, DatabaseHandle::OnDestruction::kLeavesOpen);
  std::string buffer;
  FIRN_TRY_ASSIGN(key, handle.StoredKey(key, buffer));
  return engine_->GetIn(*ViewWithOwnWrites(), key, {snapshot_.sequence()}, *reads_);
}

Iterator OpenTransaction::NewIterator(const ScanOptions& options) {
  const DatabaseHandle handle(engine_, keyspace_, DatabaseHandle::OnDestruction::kLeavesOpen);
  ScanOptions stored = handle.Stored(options);
  stored.snapshot = &snapshot_;
  auto iterator = engine_->NewSequencedIterator(
      stored, handle.scope(), failure_ ? handle.CheckKeyspace() : failure_, ViewWithOwnWrites());
  iterator->TrackReads(reads_);
  return Iterator(std::move(iterator));
}

void OpenTransaction::Write(const WriteBatch& batch) {
  const DatabaseHandle handle(engine_, keyspace_, DatabaseHandle::OnDestruction::kLeavesOpen);
  Result<PlacedBatch> placed = handle.Place(batch);
  if (!placed) {
    failure_ = failure_ ? Result<void>(std::move(placed).error()) : failure_;
    return;
  }
  if (own_writes_ == nullptr) {
    own_writes_ = std::make_shared<Memtable>();
  }
  InsertionQueue insertions(*own_writes_);
  const Result<void> sound =
      VisitOperations(placed->operations, [&](const BatchOperation& operation) -> Result<void> {
        last_own_ = last_own_.Next();
        InsertOperation(operation, last_own_, insertions, {.clock = engine_->clock()});
        return {};
      });
  insertions.Drain();
  failure_ = failure_ ? sound : failure_;
  operations_.append(placed->operations);
  keyspaces_.insert(keyspaces_.end(), placed->keyspaces.begin(), placed->keyspaces.end());
}

Result<void> OpenTransaction::Commit(const WriteOptions& options) {
  if (std::exchange(has_ended_, true)) {
    return Error{ErrorCode::kInvalidArgument, "the transaction has ended: begin another"};
  }
  FIRN_TRY(failure_);
  if (operations_.empty()) {
    return {};  // Read-only: all reads came from one snapshot.
  }
  const std::function<Result<void>()> check = [this] {
    return reads_->Validate(*engine_->CurrentViewReference(), {snapshot_.sequence()},
                            engine_->UnixNow());
  };
  CommitRequest request;
  if (options.expire_after) {
    operations_ = WithLifetimes(operations_, engine_->UnixNow(), *options.expire_after);
  }
  request.operations = operations_;
  request.keyspaces = keyspaces_;
  request.precondition = &check;
  return engine_->Write(request, options);
}

}  // namespace firn::internal

namespace firn {

// --- Public Transaction.

namespace {

template <typename Fill>
void WriteOne(internal::OpenTransaction& transaction, Fill&& fill) {
  WriteBatch batch;
  fill(batch);
  transaction.Write(batch);
}

}  // namespace

Transaction::Transaction(std::unique_ptr<internal::OpenTransaction> implementation)
    : implementation_(std::move(implementation)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

Result<std::optional<std::string>> Transaction::Get(std::string_view key) {
  return implementation_->Get(key);
}
Iterator Transaction::NewIterator(const ScanOptions& options) {
  return implementation_->NewIterator(options);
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

Result<void> Transaction::Commit(const WriteOptions& options) {
  return implementation_->Commit(options);
}

}  // namespace firn
