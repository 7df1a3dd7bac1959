// SPDX-License-Identifier: Apache-2.0
//
// Reads, writes and transactions that do not block, on a directory and on a cluster.
//
//   firn::CallbackQueue queue = firn::CallbackQueue::New().value();
//   firn::AsyncDatabase users(queue, database);
//   for (const std::string& name : names) {
//     users.Get(name, [](firn::Result<std::optional<std::string>> value) { … });
//   }
//   queue.Run();  // Or let your event loop watch queue.descriptor().
//
// On a cluster, the calls that start between two turns of the queue leave in one request, and need
// no thread while they wait. On a directory, they run on the queue's own threads, and their writes
// share one sync.
//
// Calls that are in flight together run in any order, and a write that waits for a hold delays no
// unrelated call (docs/reference/limits.md has the limits). To order two calls, start the second in
// the callback of the first. The queue does not limit the number of calls in flight, and each keeps
// its arguments in memory.
//
// Nothing here is thread-safe: use a queue and its handles on one thread at a time. Several queues,
// and blocking calls, may share a Database. But a blocking call stops the queue of its thread. If
// it writes a key that one of that queue's transactions holds, it waits until the hold times out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "firn/database.h"

#pragma GCC visibility push(default)
namespace firn {

namespace internal {
struct AsyncAttempt;
struct AsyncKeyspace;
struct QueueHandle;
}  // namespace internal

// Gets the outcome of a call. It runs once, inside CallbackQueue::RunDue or CallbackQueue::Run. It
// may start and cancel calls. An empty callback ignores the outcome.
template <typename T>
using Callback = std::function<void(Result<T>)>;

// Keys with their values, in the order of a scan.
using ScannedRows = std::vector<std::pair<std::string, std::string>>;

// Names a call for CallbackQueue::Cancel.
enum class CallId : std::uint64_t {};

// Runs asynchronous calls, and their callbacks.
//
// A forked child must create its own queue. A call on the parent's queue fails there with kClosed,
// and so does a call on a destroyed queue. Its callback runs at once.
class CallbackQueue {
 public:
  // Creates a queue. Returns kNoSpace if the process has no descriptors left.
  static Result<CallbackQueue> New();

  CallbackQueue(CallbackQueue&&) noexcept;
  CallbackQueue& operator=(CallbackQueue&&) noexcept;
  // Cancels the calls in flight, whose callbacks never run. Waits for the reads and writes that a
  // directory has begun.
  ~CallbackQueue();

  // Returns a descriptor that is readable while RunDue has something to do. Do not read from it.
  int descriptor() const;
  // Sends the new calls, and runs callbacks that are due. It does not wait for any call. It may
  // leave some callbacks to the next turn, and does so after an exception from one of them. The
  // descriptor then stays readable.
  void RunDue();
  // Runs calls and callbacks until none is left.
  void Run();
  // Ends a call early, unless it has ended. Its callback still runs, and tells what happened. It
  // gets kUnavailable if nothing was written, or kUnknownOutcome for a write that was sent to a
  // cluster (see Database::Settle), or the outcome if it was too late.
  void Cancel(CallId call);

 private:
  friend class AsyncDatabase;
  [[gnu::visibility("hidden")]] explicit CallbackQueue(
      std::shared_ptr<internal::QueueHandle> handle);

  std::shared_ptr<internal::QueueHandle> handle_;
};

class AsyncDatabase;

// One attempt of AsyncDatabase::Transact. It is cheap to copy, so capture it by value. It has the
// guarantees of a Transaction, and its calls take effect in the order in which they were made. On a
// cluster, the gets that start together share a round trip.
//
// End the attempt with Commit or Fail. If its last copy is destroyed before that, Transact fails
// with kInvalidArgument. Later reads fail with kClosed, and a write after the commit aborts.
class AsyncTransaction {
 public:
  // For internal use. Call AsyncDatabase::Transact instead.
  [[gnu::visibility("hidden")]] AsyncTransaction(
      std::shared_ptr<internal::AsyncAttempt> attempt,
      std::shared_ptr<const internal::AsyncKeyspace> keyspace);

  // Returns a view of this transaction that reads and writes `keyspace`.
  AsyncTransaction For(const AsyncDatabase& keyspace) const;

  // Reads the value of `key`, or nullopt if the key is missing.
  void Get(std::string_view key, Callback<std::optional<std::string>> done) const;
  // Reads the values of `keys`, in the same order.
  void MultiGet(std::vector<std::string> keys,
                Callback<std::vector<std::optional<std::string>>> done) const;
  // Reads the first `limit` rows of `range`.
  void Scan(const ScanOptions& range, std::size_t limit, Callback<ScannedRows> done) const;

  // Sets the value of `key` at the commit, which reports the invalid arguments of all writes.
  void Put(std::string_view key, std::string_view value) const;
  // Deletes `key` at the commit.
  void Delete(std::string_view key) const;
  // Deletes all keys in [lower, upper) at the commit.
  void DeleteRange(std::string_view lower, std::optional<std::string_view> upper) const;
  // Adds to a number like Database::Add. The commit checks the value, so it causes no conflict.
  void Add(std::string_view key, std::int64_t number) const;
  // Adds bytes to the end of a value, without reading it.
  void Append(std::string_view key, std::string_view bytes) const;

  // Commits once the callbacks of its reads have run. After a conflict, the body runs again.
  void Commit() const;
  // Writes nothing. Transact fails with `error`, unless the snapshot was lost and it starts again.
  // So pass the error of a failed read here.
  void Fail(Error error) const;

 private:
  std::shared_ptr<internal::AsyncAttempt> attempt_;
  std::shared_ptr<const internal::AsyncKeyspace> keyspace_;
};

// The asynchronous calls of a Database or of a keyspace. Each copies its arguments, and has the
// errors and guarantees of the Database function with the same name. It is cheap to copy, and may
// be destroyed while its calls are in flight.
class AsyncDatabase {
 public:
  // This does not keep the database open. Once it is closed, new calls fail with kClosed.
  AsyncDatabase(CallbackQueue& queue, const Database& database);

  // Reads the value of `key`, or nullopt if the key is missing.
  CallId Get(std::string_view key, Callback<std::optional<std::string>> done,
             const ReadOptions& options = {}) const;
  // Reads all keys from one state. The values are in the same order as `keys`.
  CallId MultiGet(std::vector<std::string> keys,
                  Callback<std::vector<std::optional<std::string>>> done,
                  const ReadOptions& options = {}) const;
  // Reads the first `limit` rows of `range` from one state. To read on in the same state, use a
  // snapshot, and start the next scan after the last key.
  CallId Scan(const ScanOptions& range, std::size_t limit, Callback<ScannedRows> done) const;

  // Sets the value of `key`.
  CallId Put(std::string_view key, std::string_view value, Callback<void> done,
             const WriteOptions& options = {}) const;
  // Deletes `key`, whether or not it exists.
  CallId Delete(std::string_view key, Callback<void> done, const WriteOptions& options = {}) const;
  // Adds `number` to the value of `key`, and passes the sum.
  CallId Increment(std::string_view key, std::int64_t number, Callback<std::int64_t> done,
                   const WriteOptions& options = {}) const;
  // Applies all operations of `batch` atomically.
  CallId Write(WriteBatch batch, Callback<void> done, const WriteOptions& options = {}) const;

  // Runs `body` in a transaction, and again after each conflict, with the holds of
  // Database::Transact. The body runs like a callback. It starts its reads, and ends the attempt in
  // the callback of the last one:
  //
  //   accounts.Transact([](firn::AsyncTransaction transaction) {
  //     transaction.Get("seats", [transaction](firn::Result<std::optional<std::string>> seats) {
  //       if (!seats) {
  //         return transaction.Fail(seats.error());
  //       }
  //       transaction.Put("seats", OneLess(*seats));
  //       transaction.Commit();
  //     });
  //   }, [](firn::Result<void> committed) { … });
  CallId Transact(std::function<void(AsyncTransaction)> body, Callback<void> done,
                  const WriteOptions& options = {}) const;

 private:
  friend class AsyncTransaction;

  std::shared_ptr<const internal::AsyncKeyspace> keyspace_;
};

}  // namespace firn
#pragma GCC visibility pop
