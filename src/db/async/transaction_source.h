// SPDX-License-Identifier: Apache-2.0
//
// An asynchronous transaction. A firn::Transaction does one thing at a time, so its reads, its
// writes and its commit take effect in the order of their calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "db/async/source.h"

namespace firn::async {

class TransactionSource final : public FixedSource {
 public:
  using Step = std::function<void(Transaction&)>;

  // Begins an explicit transaction, and does not block. On a cluster, Open or the first read fixes
  // its state.
  explicit TransactionSource(const Database& database);
  // For Attempts. `queue_hold_request` returns null unless the next read takes a hold.
  TransactionSource(Transaction transaction, bool is_remote,
                    std::function<std::unique_ptr<HoldRequests::Place>()> queue_hold_request);

  Task<void> Open() override;
  Task<std::uint64_t> Count(Handle keyspace, ScanOptions range) override;
  std::shared_ptr<Cursor> Scan(Handle keyspace, ScanOptions range, ReadMode mode) override;
  Task<Access> Enter(std::size_t steps) override;
  Task<Access> EnterWithCursor(std::size_t steps) override;
  // Lets its cursors go on after Commit or End, like the iterators of a firn::Transaction.
  void KeepCursorsAfterEnd() { keeps_cursors_ = true; }

  // `write` runs on the loop's thread, after the reads that were called before. It must select its
  // keyspace with Transaction::For, and call nothing that reads. Fails after Commit or Discard.
  Result<void> Write(Step write);
  // Commits an explicit transaction after its reads so far. It ends, even if the commit fails.
  Task<void> Commit(WriteOptions options);
  // Ends it at once. A read that has begun finishes, and the others fail with kClosed.
  void Discard();
  bool is_open() const { return is_open_; }

  // For Attempts: refuses further calls, and runs `end` after the earlier ones. Then discards.
  template <typename T>
  Task<T> End(std::function<Task<T>(Transaction&)> end) {
    is_open_ = false;
    return EndIn(std::static_pointer_cast<TransactionSource>(shared_from_this()), std::move(end));
  }
  // Runs `commit` on a worker if the transaction has writes for a directory.
  Task<void> CommitLocally(Transaction& transaction, std::function<Result<void>()> commit,
                           const void* holder) const;

 private:
  template <typename T>
  static Task<T> EndIn(std::shared_ptr<TransactionSource> self,
                       std::function<Task<T>(Transaction&)> end) {
    const Result<Access> access = co_await self->TakeTurn(self->applied_ + self->steps_.size());
    self->Discard();
    if (!access) {
      co_return access.error();
    }
    co_return co_await end(*access->transaction);
  }
  static Task<void> OpenIn(std::shared_ptr<TransactionSource> self);

  // After the end, it is a number that no read can enter with.
  std::size_t steps() const override { return is_open_ ? applied_ + steps_.size() : SIZE_MAX; }
  Task<Values> Fetch(const KeyRead& read, const Access& access) override;
  Task<Access> TakeTurn(std::size_t steps);

  std::shared_ptr<Transaction> transaction_;  // Null once discarded. A running read shares it.
  std::function<std::unique_ptr<HoldRequests::Place>()> queue_hold_request_;
  const std::shared_ptr<Turns> turns_ = std::make_shared<Turns>();
  std::deque<Step> steps_;  // Writes, and creations of iterators.
  std::size_t applied_ = 0;
  bool has_writes_ = false;
  bool is_open_ = true;
  bool keeps_cursors_ = false;
};

}  // namespace firn::async
