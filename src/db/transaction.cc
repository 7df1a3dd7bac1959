// SPDX-License-Identifier: Apache-2.0
//
// The public face of transactions: OpenTransaction does the work.
#include "firn/transaction.h"

#include <utility>

#include "db/open_transaction.h"

namespace firn {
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
