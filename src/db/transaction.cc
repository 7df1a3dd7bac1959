// SPDX-License-Identifier: Apache-2.0
//
// The public Transaction, which forwards to an OpenTransaction.
#include "firn/transaction.h"

#include <memory>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/local_transaction.h"
#include "db/read/count_keys.h"
#include "db/remote/remote_transaction.h"

namespace firn {
namespace {

template <typename Fill>
void WriteOne(internal::OpenTransaction& transaction, Fill&& fill) {
  WriteBatch batch;
  fill(batch);
  transaction.Write(batch);
}

std::unique_ptr<internal::OpenTransaction> BeginRemoteTransaction(
    const internal::DatabaseHandle& database) {
  auto transaction = std::make_unique<remote::RemoteTransaction>(database.remote());
  static_cast<void>(transaction->view().Open().Wait());  // Its reads report a failure.
  return transaction;
}

}  // namespace

Transaction::Transaction(std::unique_ptr<internal::OpenTransaction> implementation)
    : implementation_(std::move(implementation)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

Transaction Database::Begin() const {
  Transaction transaction(is_remote() ? BeginRemoteTransaction(handle())
                                      : BeginLocalTransaction(handle()));
  transaction.For(*this);
  return transaction;
}

// A keyspace of another database makes later calls fail.
Transaction& Transaction::For(const Database& keyspace) {
  if (keyspace.handle().identity() != implementation_->database) {
    implementation_->NoteResult(internal::OtherDatabase());
  }
  implementation_->Select(keyspace.handle().keyspace());
  return *this;
}

Transaction& Transaction::SetWriteOptions(const WriteOptions& options) {
  implementation_->SetWriteOptions(options);
  return *this;
}

Result<std::optional<std::string>> Transaction::Get(std::string_view key) {
  return implementation_->Get(key, ReadMode::kValues);
}

Result<std::vector<std::optional<std::string>>> Transaction::MultiGet(
    std::span<const std::string_view> keys) {
  return implementation_->MultiGet(keys);
}

Result<bool> Transaction::Contains(std::string_view key) {
  FIRN_TRY_ASSIGN(const auto value, implementation_->Get(key, ReadMode::kKeysOnly));
  return value.has_value();
}

Result<std::uint64_t> Transaction::Count(const ScanOptions& range) {
  return CountKeys(NewIterator(range));
}

Iterator Transaction::NewIterator(const ScanOptions& options) {
  return implementation_->NewIterator(options);
}

Result<void> Transaction::Commit(const WriteOptions& options) {
  if (std::exchange(implementation_->has_ended, true)) {
    return Error{ErrorCode::kInvalidArgument, "the transaction has ended: start a new one"};
  }
  FIRN_TRY(implementation_->failure);
  return implementation_->Commit(options);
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
