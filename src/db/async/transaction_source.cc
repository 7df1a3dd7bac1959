// SPDX-License-Identifier: Apache-2.0
#include "db/async/transaction_source.h"

#include <string_view>
#include <utility>
#include <vector>

#include "db/async/cursor.h"
#include "db/database_handle.h"
#include "db/remote/remote_transaction.h"
#include "db/remote/task_runner.h"

namespace firn::async {
namespace {

Error EndedTransaction() {
  return {ErrorCode::kClosed, "the transaction has ended: start a new one"};
}

Transaction BeginWithoutBlocking(const Database& database) {
  if (!database.is_remote()) {
    return database.Begin();
  }
  return Transaction(
      std::make_unique<remote::RemoteTransaction>(internal::DatabaseHandle::Of(database).remote()));
}

Result<Values> ReadLocally(Transaction& transaction, const KeyRead& read) {
  if (read.mode == ReadMode::kValues) {
    return transaction.MultiGet(std::vector<std::string_view>(read.keys.begin(), read.keys.end()));
  }
  Values values;
  for (const std::string& key : read.keys) {
    FIRN_TRY_ASSIGN(values.emplace_back(), transaction.handle().Get(key, read.mode));
  }
  return values;
}

}  // namespace

TransactionSource::TransactionSource(const Database& database)
    : TransactionSource(BeginWithoutBlocking(database), database.is_remote(), nullptr) {}

TransactionSource::TransactionSource(
    Transaction transaction, bool is_remote,
    std::function<std::unique_ptr<HoldRequests::Place>()> queue_hold_request)
    : FixedSource(is_remote, Gets::kMerged),
      transaction_(std::make_shared<Transaction>(std::move(transaction))),
      queue_hold_request_(std::move(queue_hold_request)) {}

Task<Source::Access> TransactionSource::TakeTurn(std::size_t steps) {
  if (steps == SIZE_MAX) {
    co_return EndedTransaction();
  }
  Access access;
  FIRN_CO_TRY_ASSIGN(access.turn, co_await turns_->Take());
  access.transaction = transaction_;
  if (transaction_ == nullptr) {
    co_return EndedTransaction();
  }
  for (; applied_ < steps; ++applied_) {
    steps_.front()(*transaction_);
    steps_.pop_front();
  }
  co_return access;
}

Task<Source::Access> TransactionSource::Enter(std::size_t steps) {
  FIRN_CO_TRY_ASSIGN(Access access, co_await TakeTurn(steps));
  if (queue_hold_request_) {
    access.hold_request = queue_hold_request_();
  }
  if (access.hold_request != nullptr) {
    FIRN_CO_TRY(co_await access.hold_request->AwaitTurn());
  }
  co_return access;
}

// A cursor records what it reads even after the end, so it still needs the turn.
Task<Source::Access> TransactionSource::EnterWithCursor(std::size_t steps) {
  Result<Access> access = co_await Enter(steps);
  if (access || !keeps_cursors_ || transaction_ != nullptr || steps > applied_) {
    co_return access;
  }
  Access own;
  FIRN_CO_TRY_ASSIGN(own.turn, co_await turns_->Take());
  co_return own;
}

Task<void> TransactionSource::Open() {
  return OpenIn(std::static_pointer_cast<TransactionSource>(shared_from_this()));
}

Task<void> TransactionSource::OpenIn(std::shared_ptr<TransactionSource> self) {
  FIRN_CO_TRY_ASSIGN(const Access access, co_await self->Enter(0));
  if (self->is_remote()) {
    co_return co_await remote::RemoteTransaction::Of(*access.transaction).view().Open();
  }
  co_return {};
}

Task<Values> TransactionSource::Fetch(const KeyRead& read, const Access& access) {
  Transaction& transaction = access.transaction->For(*read.keyspace);
  if (is_remote()) {
    const std::vector<std::string_view> keys(read.keys.begin(), read.keys.end());
    co_return co_await remote::RemoteTransaction::Of(transaction).ReadKeys(keys, read.mode);
  }
  const auto job = [&] { return ReadLocally(transaction, read); };
  co_return co_await Offload(JobKind::kRead, job);
}

Task<std::uint64_t> TransactionSource::Count(Handle keyspace, ScanOptions range) {
  return Scan(std::move(keyspace), std::move(range), ReadMode::kKeysOnly)->Count();
}

std::shared_ptr<Cursor> TransactionSource::Scan(Handle keyspace, ScanOptions range, ReadMode mode) {
  auto cursor = std::make_shared<Cursor>(shared_from_this(), is_open_ ? steps() + 1 : SIZE_MAX,
                                         range.reverse, mode);
  if (!is_open_) {
    return cursor;
  }
  range.snapshot = nullptr;
  steps_.emplace_back([weak = std::weak_ptr(cursor), keyspace = std::move(keyspace),
                       range = std::move(range), is_remote = is_remote()](Transaction& own) {
    const std::shared_ptr<Cursor> alive = weak.lock();
    if (alive != nullptr && is_remote) {
      alive->Attach(remote::RemoteTransaction::Of(own.For(*keyspace)).NewPagedIterator(range),
                    /*needs_state=*/false);
    } else if (alive != nullptr) {
      alive->Attach(own.For(*keyspace).NewIterator(range));
    }
  });
  return cursor;
}

Result<void> TransactionSource::Write(Step write) {
  if (!is_open_) {
    return EndedTransaction();
  }
  has_writes_ = true;
  steps_.push_back(std::move(write));
  return {};
}

Task<void> TransactionSource::Commit(WriteOptions options) {
  if (!is_open_) {
    return ReadyTask<void>(EndedTransaction());
  }
  return End<void>([this, options](Transaction& transaction) {
    if (is_remote()) {
      return remote::RemoteTransaction::Of(transaction).SendCommit(options);
    }
    return CommitLocally(
        transaction, [&transaction, options] { return transaction.Commit(options); }, nullptr);
  });
}

// A hold may stop the commit, which then runs again.
Task<void> TransactionSource::CommitLocally(Transaction& transaction,
                                            std::function<Result<void>()> commit,
                                            const void* holder) const {
  if (!has_writes_) {
    co_return commit();
  }
  const auto job = [&] {
    transaction.handle().has_ended = false;
    return commit();
  };
  co_return co_await Offload(JobKind::kWrite, job, holder);
}

void TransactionSource::Discard() {
  is_open_ = false;
  transaction_ = nullptr;
  queue_hold_request_ = nullptr;
  steps_.clear();
}

}  // namespace firn::async
