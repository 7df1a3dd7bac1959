// SPDX-License-Identifier: Apache-2.0
//
// The public interface of firn/async.h, which forwards to the rest of this folder.
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "db/async/attempts.h"
#include "db/async/cursor.h"
#include "db/async/loop.h"
#include "db/async/source.h"
#include "db/database_handle.h"
#include "firn/async.h"

namespace firn {

// One call of Transact. Its ID is that of a task which waits for its end, so that Cancel and the
// loop's Stop reach it even while only the program's body is running.
class TransactCall final : public TaskRunner::Wait,
                           public std::enable_shared_from_this<TransactCall> {
 public:
  TransactCall(std::shared_ptr<const internal::AsyncKeyspace> keyspace,
               std::function<void(AsyncTransaction)> body, const WriteOptions& options);

  static Task<void> Run(std::shared_ptr<TransactCall> self);
  // Does nothing unless `source` is the transaction of the running body.
  void EndBody(const async::TransactionSource* source, Result<void> outcome);

  // The read is cancelled with this call.
  void NoteRead(CallId read) { reads_.push_back(read); }

 private:
  Task<void> RunAttempts();
  void StartBody();
  void Cancel() override { EndBody(source_.get(), CancelledCall()); }

  const std::shared_ptr<const internal::AsyncKeyspace> keyspace_;
  const std::function<void(AsyncTransaction)> body_;
  const WriteOptions options_;
  const std::shared_ptr<async::Attempts> attempts_;
  TaskRunner* runner_ = nullptr;
  std::shared_ptr<async::TransactionSource> source_;  // Null unless a body is running.
  std::optional<Task<async::Attempts::Verdict>> ending_;
  std::vector<CallId> reads_;  // Of the current attempt.
};

struct internal::QueueHandle {
  // Callbacks own handles, and handles own the loop. Stop breaks that circle.
  ~QueueHandle() { loop->Stop(); }

  std::shared_ptr<async::Loop> loop;
};

struct internal::AsyncKeyspace {
  std::shared_ptr<async::Loop> loop;
  async::Handle database;
  std::shared_ptr<async::Source> latest = async::LatestState();
  // The gets of one snapshot share requests only if they share their source.
  mutable std::weak_ptr<async::SnapshotSource> last_snapshot{};
};

// A read's callback may write, so a commit waits for the callbacks of all reads.
struct internal::AsyncAttempt : std::enable_shared_from_this<AsyncAttempt> {
  AsyncAttempt(std::weak_ptr<TransactCall> own_call,
               std::shared_ptr<async::TransactionSource> own_source)
      : call(std::move(own_call)), source(std::move(own_source)) {}
  // NOLINTNEXTLINE(bugprone-exception-escape): it can only run out of memory.
  ~AsyncAttempt() {
    if (source->is_open()) {
      End(Error{ErrorCode::kInvalidArgument,
                "the body of Transact has dropped its transaction, so nothing was written: call "
                "Commit or Fail on every path"});
    }
  }
  AsyncAttempt(const AsyncAttempt&) = delete;
  AsyncAttempt& operator=(const AsyncAttempt&) = delete;

  void End(Result<void> outcome) const {
    if (const std::shared_ptr<TransactCall> alive = call.lock()) {
      alive->EndBody(source.get(), std::move(outcome));
    }
  }

  void CommitIfDue() {
    if (wants_commit && pending_reads == 0 && source->is_open()) {
      has_begun_commit = true;
      End({});
    }
  }

  template <typename T>
  void StartRead(const AsyncKeyspace& keyspace, Task<T> task, Callback<T> done);

  const std::weak_ptr<TransactCall> call;
  const std::shared_ptr<async::TransactionSource> source;
  std::size_t pending_reads = 0;  // Whose callbacks have not begun.
  bool wants_commit = false;
  bool has_begun_commit = false;
};

namespace {

using Value = std::optional<std::string>;

template <typename T>
CallId StartCall(const internal::AsyncKeyspace& keyspace, Task<T> task, Callback<T> done) {
  return CallId{keyspace.loop->Start(std::move(task), [done = std::move(done)](Result<T> result) {
    if (done) {
      done(std::move(result));
    }
  })};
}

Task<Value> OnlyValueOf(Task<async::Values> read) {
  FIRN_CO_TRY_ASSIGN(async::Values values, co_await read);
  co_return std::move(values.front());
}

Task<async::Values> ReadOf(async::Source& source, const async::Handle& keyspace,
                           std::vector<std::string> keys, bool fill_cache = true) {
  return source.MultiGet({.keyspace = keyspace, .keys = std::move(keys), .fill_cache = fill_cache});
}

std::vector<std::string> OneKey(std::string_view key) {
  std::vector<std::string> keys;
  keys.emplace_back(key);
  return keys;
}

Task<ScannedRows> FirstRowsOf(std::shared_ptr<async::Cursor> cursor, std::size_t limit) {
  const async::Cursor::Step step{.rows = limit, .bytes = SIZE_MAX};
  FIRN_CO_TRY_ASSIGN(async::Rows rows, co_await cursor->Read(step));
  ScannedRows all;
  all.reserve(rows.size());
  for (async::Row& row : rows) {
    all.emplace_back(std::move(row.key), std::move(row.value));
  }
  co_return all;
}

std::shared_ptr<async::Source> SourceFor(const internal::AsyncKeyspace& keyspace,
                                         const Snapshot* snapshot) {
  if (snapshot == nullptr) {
    return keyspace.latest;
  }
  std::shared_ptr<async::SnapshotSource> source = keyspace.last_snapshot.lock();
  if (source == nullptr || !source->HasViewOf(*snapshot)) {
    source = std::make_shared<async::SnapshotSource>(*snapshot);
    keyspace.last_snapshot = source;
  }
  return source;
}

// After a failure or a cancel, Transact reports that nothing was written, so a write may vanish.
template <typename Write>
void WriteIn(const internal::AsyncAttempt& attempt, const internal::AsyncKeyspace& keyspace,
             Write write) {
  if (attempt.has_begun_commit) {
    std::fputs("firn: a write to an AsyncTransaction would be lost: call Commit after it\n",
               stderr);
    std::abort();
  }
  static_cast<void>(
      attempt.source->Write([database = keyspace.database, write = std::move(write)](
                                Transaction& transaction) { write(transaction.For(*database)); }));
}

}  // namespace

template <typename T>
void internal::AsyncAttempt::StartRead(const AsyncKeyspace& keyspace, Task<T> task,
                                       Callback<T> done) {
  ++pending_reads;
  auto finish = [self = shared_from_this(), done = std::move(done)](Result<T> result) {
    --self->pending_reads;
    if (done) {
      done(std::move(result));
    }
    self->CommitIfDue();
  };
  const CallId read{keyspace.loop->Start(std::move(task), std::move(finish))};
  if (const std::shared_ptr<TransactCall> alive = call.lock()) {
    alive->NoteRead(read);
  }
}

TransactCall::TransactCall(std::shared_ptr<const internal::AsyncKeyspace> keyspace,
                           std::function<void(AsyncTransaction)> body, const WriteOptions& options)
    : keyspace_(std::move(keyspace)),
      body_(std::move(body)),
      options_(options),
      attempts_(std::make_shared<async::Attempts>(*keyspace_->loop, keyspace_->database)) {}

Task<void> TransactCall::Run(std::shared_ptr<TransactCall> self) {
  self->runner_ = co_await CurrentRunner();
  const Result<void> outcome = co_await self->RunAttempts();
  self->attempts_->Abandon();
  for (const CallId read : self->reads_) {
    self->keyspace_->loop->Cancel(static_cast<async::CallId>(read));
  }
  co_return outcome;
}

Task<void> TransactCall::RunAttempts() {
  while (!runner_->is_cancelled()) {
    if (attempts_->needs_turn()) {
      FIRN_CO_TRY(co_await attempts_->AwaitTurn());
    }
    StartBody();
    co_await runner_->Sleep(*this);
    FIRN_CO_TRY_ASSIGN(const async::Attempts::Verdict verdict, co_await *ending_);
    reads_.clear();
    if (!verdict.runs_again) {
      co_return verdict.outcome;
    }
  }
  co_return CancelledCall();
}

// The body is the callback of a call of its own, because a task must not run the program's code.
void TransactCall::StartBody() {
  source_ = attempts_->Begin();
  const async::Loop::BodyScope scope(*keyspace_->loop, attempts_->body());
  const auto attempt = std::make_shared<internal::AsyncAttempt>(weak_from_this(), source_);
  const auto run = [self = shared_from_this(), attempt](const Result<void>&) {
    if (attempt->source->is_open()) {
      self->body_(AsyncTransaction(attempt, self->keyspace_));
    }
  };
  keyspace_->loop->Start(ReadyTask<void>({}), run);
}

void TransactCall::EndBody(const async::TransactionSource* source, Result<void> outcome) {
  if (source_ != nullptr && source == source_.get()) {
    source_ = nullptr;
    ending_.emplace(attempts_->End(std::move(outcome), options_));
    runner_->WakeAfterNewCalls();
  }
}

Result<CallbackQueue> CallbackQueue::New() {
  FIRN_TRY_ASSIGN(std::shared_ptr<async::Loop> loop, async::Loop::New());
  auto handle = std::make_shared<internal::QueueHandle>();
  handle->loop = std::move(loop);
  return CallbackQueue(std::move(handle));
}

CallbackQueue::CallbackQueue(std::shared_ptr<internal::QueueHandle> handle)
    : handle_(std::move(handle)) {}
CallbackQueue::CallbackQueue(CallbackQueue&&) noexcept = default;
CallbackQueue& CallbackQueue::operator=(CallbackQueue&&) noexcept = default;
CallbackQueue::~CallbackQueue() = default;

int CallbackQueue::descriptor() const { return handle_->loop->descriptor(); }
void CallbackQueue::RunDue() { handle_->loop->RunDue(); }
void CallbackQueue::Run() { handle_->loop->Run(); }
void CallbackQueue::Cancel(CallId call) { handle_->loop->Cancel(static_cast<async::CallId>(call)); }

AsyncDatabase::AsyncDatabase(CallbackQueue& queue, const Database& database)
    : keyspace_(std::make_shared<const internal::AsyncKeyspace>(
          internal::AsyncKeyspace{queue.handle_->loop, async::ShareHandle(database)})) {}

CallId AsyncDatabase::Get(std::string_view key, Callback<Value> done,
                          const ReadOptions& options) const {
  return StartCall(*keyspace_,
                   OnlyValueOf(ReadOf(*SourceFor(*keyspace_, options.snapshot), keyspace_->database,
                                      OneKey(key), options.fill_cache)),
                   std::move(done));
}

CallId AsyncDatabase::MultiGet(std::vector<std::string> keys, Callback<async::Values> done,
                               const ReadOptions& options) const {
  return StartCall(*keyspace_,
                   ReadOf(*SourceFor(*keyspace_, options.snapshot), keyspace_->database,
                          std::move(keys), options.fill_cache),
                   std::move(done));
}

CallId AsyncDatabase::Scan(const ScanOptions& range, std::size_t limit,
                           Callback<ScannedRows> done) const {
  std::shared_ptr<async::Cursor> cursor =
      SourceFor(*keyspace_, range.snapshot)->Scan(keyspace_->database, range, ReadMode::kValues);
  return StartCall(*keyspace_, FirstRowsOf(std::move(cursor), limit), std::move(done));
}

CallId AsyncDatabase::Put(std::string_view key, std::string_view value, Callback<void> done,
                          const WriteOptions& options) const {
  WriteBatch batch;
  batch.Put(key, value);
  return StartCall(*keyspace_, async::Write(keyspace_->database, std::move(batch), options),
                   std::move(done));
}

CallId AsyncDatabase::Delete(std::string_view key, Callback<void> done,
                             const WriteOptions& options) const {
  WriteBatch batch;
  batch.Delete(key);
  return StartCall(*keyspace_, async::Write(keyspace_->database, std::move(batch), options),
                   std::move(done));
}

CallId AsyncDatabase::Increment(std::string_view key, std::int64_t number,
                                Callback<std::int64_t> done, const WriteOptions& options) const {
  return StartCall(*keyspace_,
                   async::Increment(keyspace_->database, std::string(key), number, options),
                   std::move(done));
}

CallId AsyncDatabase::Write(WriteBatch batch, Callback<void> done,
                            const WriteOptions& options) const {
  return StartCall(*keyspace_,
                   options.expire_after
                       ? ReadyTask<void>(internal::ExpiryOfBatch())
                       : async::Write(keyspace_->database, std::move(batch), options),
                   std::move(done));
}

CallId AsyncDatabase::Transact(std::function<void(AsyncTransaction)> body, Callback<void> done,
                               const WriteOptions& options) const {
  return StartCall(
      *keyspace_,
      TransactCall::Run(std::make_shared<TransactCall>(keyspace_, std::move(body), options)),
      std::move(done));
}

AsyncTransaction::AsyncTransaction(std::shared_ptr<internal::AsyncAttempt> attempt,
                                   std::shared_ptr<const internal::AsyncKeyspace> keyspace)
    : attempt_(std::move(attempt)), keyspace_(std::move(keyspace)) {}

// The calls stay on the transaction's own queue.
AsyncTransaction AsyncTransaction::For(const AsyncDatabase& keyspace) const {
  if (keyspace.keyspace_->loop == keyspace_->loop) {
    return {attempt_, keyspace.keyspace_};
  }
  return {attempt_, std::make_shared<const internal::AsyncKeyspace>(
                        internal::AsyncKeyspace{keyspace_->loop, keyspace.keyspace_->database})};
}

void AsyncTransaction::Get(std::string_view key, Callback<Value> done) const {
  attempt_->StartRead(*keyspace_,
                      OnlyValueOf(ReadOf(*attempt_->source, keyspace_->database, OneKey(key))),
                      std::move(done));
}

void AsyncTransaction::MultiGet(std::vector<std::string> keys, Callback<async::Values> done) const {
  attempt_->StartRead(*keyspace_, ReadOf(*attempt_->source, keyspace_->database, std::move(keys)),
                      std::move(done));
}

void AsyncTransaction::Scan(const ScanOptions& range, std::size_t limit,
                            Callback<ScannedRows> done) const {
  std::shared_ptr<async::Cursor> cursor =
      attempt_->source->Scan(keyspace_->database, range, ReadMode::kValues);
  attempt_->StartRead(*keyspace_, FirstRowsOf(std::move(cursor), limit), std::move(done));
}

void AsyncTransaction::Put(std::string_view key, std::string_view value) const {
  WriteIn(*attempt_, *keyspace_,
          [key = std::string(key), value = std::string(value)](Transaction& own) {
            own.Put(key, value);
          });
}

void AsyncTransaction::Delete(std::string_view key) const {
  WriteIn(*attempt_, *keyspace_, [key = std::string(key)](Transaction& own) { own.Delete(key); });
}

void AsyncTransaction::DeleteRange(std::string_view lower,
                                   std::optional<std::string_view> upper) const {
  WriteIn(*attempt_, *keyspace_,
          [lower = std::string(lower), upper = Value(upper)](Transaction& own) {
            own.DeleteRange(lower, upper);
          });
}

void AsyncTransaction::Add(std::string_view key, std::int64_t number) const {
  WriteIn(*attempt_, *keyspace_,
          [key = std::string(key), number](Transaction& own) { own.Add(key, number); });
}

void AsyncTransaction::Append(std::string_view key, std::string_view bytes) const {
  WriteIn(*attempt_, *keyspace_,
          [key = std::string(key), bytes = std::string(bytes)](Transaction& own) {
            own.Append(key, bytes);
          });
}

void AsyncTransaction::Commit() const {
  attempt_->wants_commit = true;
  attempt_->CommitIfDue();
}

void AsyncTransaction::Fail(Error error) const { attempt_->End(std::move(error)); }

}  // namespace firn
