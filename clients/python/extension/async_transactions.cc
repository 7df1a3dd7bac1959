// SPDX-License-Identifier: Apache-2.0
//
// The transactions of firn.aio, and the calls that are short transactions.
#include <optional>

#include "async_source.h"
#include "db/async/attempts.h"
#include "db/write/open_transaction.h"
#include "options.h"
#include "transaction_warnings.h"

namespace firn::python {
namespace {

using async::TransactionSource;

struct CommitProgress {
  bool has_begun = false;
  bool is_refused = false;  // It has written nothing, because the reads were out of date.
};

Task<void> NoteRefusal(Task<void> commit, std::shared_ptr<CommitProgress> progress) {
  const Result<void> committed = co_await commit;
  progress->is_refused = !committed && (committed.error().code == ErrorCode::kConflict ||
                                        committed.error().code == ErrorCode::kSnapshotLost);
  co_return committed;
}

class AsyncTransaction final : public AsyncSource {
 public:
  // A lent transaction belongs to transact, which still needs it after a discard.
  AsyncTransaction(const AsyncSource& database, std::shared_ptr<TransactionSource> transaction,
                   bool is_lent)
      : AsyncSource(database, std::move(transaction), "transaction"), is_lent_(is_lent) {}
  AsyncTransaction(const AsyncTransaction& whole, const AsyncSource& keyspace)
      : AsyncSource(whole, keyspace), is_lent_(whole.is_lent_), commit_(whole.commit_) {}

  CallId Open() const { return loop().Start(source<TransactionSource>()->Open()); }
  void Write(WriteBatch& operations, const py::handle& expire_after) const {
    const ExpireAfter lifetime = ExpireAfterOf(expire_after);
    loop().CheckProcess();
    Value(source<TransactionSource>()->Write([database = keyspace(), batch = std::move(operations),
                                              lifetime](Transaction& transaction) {
      transaction.For(*database);
      if (!lifetime) {
        return transaction.handle().Write(batch);
      }
      // The weakest durability leaves the choice to the commit.
      transaction.SetWriteOptions({.durability = Durability::kProcess, .expire_after = lifetime});
      transaction.handle().Write(batch);
      transaction.SetWriteOptions({.durability = Durability::kProcess});
    }));
  }
  CallId Commit(const py::handle& durability) {
    const WriteOptions options = WriteOptionsOf(durability);
    const std::shared_ptr<TransactionSource> transaction = source<TransactionSource>();
    held().End();
    BeforeWrite();
    commit_->has_begun = true;
    return loop().Start(NoteRefusal(transaction->Commit(options), commit_));
  }
  void Discard() {
    if (!is_lent_ && !held().released()) {
      source<TransactionSource>()->Discard();
    }
    held().End();
    nesting().set_has_lost_writes(false);
  }
  void Enter() { nesting().Enter(this); }
  // Returns whether the end of this block must commit.
  bool Exit(bool has_raised) { return nesting().ExitOrDiscard(*this, has_raised); }
  bool has_ended() const { return held().has_ended(); }
  bool has_begun_commit() const { return commit_->has_begun; }
  bool is_refused() const { return commit_->is_refused; }

 private:
  std::size_t InitialFetchSize() const override { return 1; }

  const bool is_lent_;
  std::shared_ptr<CommitProgress> commit_ = std::make_shared<CommitProgress>();
};

std::shared_ptr<async::Attempts> NewAttempts(const AsyncSource& database) {
  async::Handle keyspace = database.keyspace();
  const async::Loop::BodyScope scope = database.loop().EnterBody();
  return std::make_shared<async::Attempts>(database.loop().loop(), std::move(keyspace));
}

// One call of transact. The outcome of Commit and of Fail is whether the body must run again.
class AsyncAttempts {
 public:
  AsyncAttempts(const AsyncSource& database, const py::handle& durability)
      : database_(database),
        options_(WriteOptionsOf(durability)),
        attempts_(database.dependents().Add(NewAttempts(database), "database")),
        body_(std::make_shared<RunningBody>(RunningBody{.body = Use()->body()})) {}

  std::shared_ptr<RunningBody> body() const { return body_; }
  bool needs_turn() const { return Use()->needs_turn(); }
  CallId AwaitTurn() const { return database_.loop().Start(Use()->AwaitTurn()); }
  AsyncTransaction Begin() {
    WarnIfStarving(conflicts_++);
    std::shared_ptr<TransactionSource> transaction = Use()->Begin();
    current_ = transaction;
    return {database_, std::move(transaction), /*is_lent=*/true};
  }
  CallId Commit() const {
    database_.BeforeWrite();
    return database_.loop().Start(Use()->End({}, options_), [](async::Attempts::Verdict verdict) {
      if (!verdict.runs_again) {
        Value(std::move(verdict.outcome));
      }
      return py::bool_(verdict.runs_again);
    });
  }
  // Whether the attempt may have read stale data from a mirror.
  bool is_tentative() const { return conflicts_ == 1 && database_.dependents().has_mirror(); }
  // Whether a body that has raised may have done so because the cluster has lost its snapshot.
  bool may_rerun() const {
    const std::shared_ptr<TransactionSource> current = current_.lock();
    return database_.dependents().is_remote() && current != nullptr && current->is_open();
  }
  // Ends the attempt without a commit. It raises only if it cannot validate the reads.
  CallId Fail() const {
    const Error no_commit{ErrorCode::kClosed, {}};
    return database_.loop().Start(
        Use()->End(no_commit, options_), [no_commit](async::Attempts::Verdict verdict) {
          if (!verdict.runs_again && verdict.outcome.error() != no_commit) {
            Value(std::move(verdict.outcome));
          }
          return py::bool_(verdict.runs_again);
        });
  }
  void End() {
    body_->body = nullptr;
    if (!attempts_->released() && !database_.loop().is_inherited()) {
      Use()->Abandon();
      attempts_->Release();
    }
  }

 private:
  std::shared_ptr<async::Attempts> Use() const { return *attempts_->Use(); }

  const AsyncSource database_;
  const WriteOptions options_;
  const std::shared_ptr<Held<std::shared_ptr<async::Attempts>>> attempts_;
  const std::shared_ptr<RunningBody> body_;
  std::weak_ptr<TransactionSource> current_;
  std::uint64_t conflicts_ = 0;
};

using Found = std::optional<std::string>;

// Returns the value of the only key of `read`. Atomically, it stores `fallback` if the key is
// missing. Without a fallback, it deletes the key instead.
Task<Found> PopOrSetDefault(std::shared_ptr<async::Attempts> attempts, async::KeyRead read,
                            Found fallback) {
  const TransactionSource::Step write = [key = read.keys.front(), fallback](Transaction& own) {
    fallback ? own.Put(key, *fallback) : own.Delete(key);
  };
  const WriteOptions options;
  while (true) {
    if (attempts->needs_turn()) {
      FIRN_CO_TRY(co_await attempts->AwaitTurn());
    }
    const std::shared_ptr<TransactionSource> transaction = attempts->Begin();
    Result<async::Values> found = co_await transaction->MultiGet(read);
    Result<void> body;
    if (!found) {
      body = found.error();
    } else if (found->front().has_value() != fallback.has_value()) {
      body = transaction->Write(write);
    }
    FIRN_CO_TRY_ASSIGN(const async::Attempts::Verdict verdict,
                       co_await attempts->End(body, options));
    if (!verdict.runs_again) {
      FIRN_CO_TRY(verdict.outcome);
      co_return std::move(found->front() ? found->front() : fallback);
    }
  }
}

CallId StartPopOrSetDefault(const AsyncSource& self, const py::handle& key, Found fallback) {
  async::KeyRead read{.keys = {std::string(TextOf(key).view)}};
  read.keyspace = self.keyspace();
  self.BeforeWrite();
  return self.loop().Start(PopOrSetDefault(NewAttempts(self), std::move(read), std::move(fallback)),
                           [](const Found& found) { return BytesOrNone(found); });
}

}  // namespace

void DefineAsyncTransactions(py::module_& module, AsyncSourceClass& source) {
  py::class_<AsyncTransaction, AsyncSource>(module, "_Transaction", py::module_local())
      .def("open", &AsyncTransaction::Open)
      .def("view", [](const AsyncTransaction& self,
                      const AsyncSource& keyspace) { return AsyncTransaction(self, keyspace); })
      .def("collect", &AsyncTransaction::Write)
      .def("commit", &AsyncTransaction::Commit)
      .def("discard", &AsyncTransaction::Discard)
      .def("enter", &AsyncTransaction::Enter)
      .def("exit", &AsyncTransaction::Exit)
      .def("has_ended", &AsyncTransaction::has_ended)
      .def("has_begun_commit", &AsyncTransaction::has_begun_commit)
      .def("is_refused", &AsyncTransaction::is_refused);
  py::class_<AsyncAttempts>(module, "_Attempts", py::module_local())
      .def(py::init<const AsyncSource&, const py::handle&>())
      .def("body", &AsyncAttempts::body)
      .def("needs_turn", &AsyncAttempts::needs_turn)
      .def("await_turn", &AsyncAttempts::AwaitTurn)
      .def("begin", &AsyncAttempts::Begin)
      .def("commit", &AsyncAttempts::Commit)
      .def("is_tentative", &AsyncAttempts::is_tentative)
      .def("may_rerun", &AsyncAttempts::may_rerun)
      .def("fail", &AsyncAttempts::Fail)
      .def("end", &AsyncAttempts::End);
  source
      .def("transaction",
           [](const AsyncSource& self) {
             return AsyncTransaction(self, std::make_shared<TransactionSource>(*self.keyspace()),
                                     /*is_lent=*/false);
           })
      .def("pop", [](const AsyncSource& self,
                     py::handle key) { return StartPopOrSetDefault(self, key, std::nullopt); })
      .def("setdefault", [](const AsyncSource& self, py::handle key, py::handle fallback) {
        return StartPopOrSetDefault(self, key, std::string(TextOf(fallback).view));
      });
}

}  // namespace firn::python
