// SPDX-License-Identifier: Apache-2.0
//
// Atomic writes (firn.Batch, firn.Transaction, firn.BulkLoad).
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "block_nesting.h"
#include "database.h"
#include "failure.h"
#include "firn/bulk_load.h"
#include "format/expiry.h"
#include "gil.h"
#include "greenlet_tracker.h"
#include "options.h"
#include "synchronized.h"
#include "transaction_warnings.h"
#include "values.h"

namespace firn::python {
namespace {

// Leaves `from` empty.
void MoveOperations(WriteBatch& from, WriteBatch& to) {
  WriteBatch moved = std::exchange(from, {});
  if (to.empty()) {
    to = std::move(moved);
  } else if (!moved.empty()) {
    to.Append(moved);
  }
}

// Batches and bulk loads store a time, so the lifetime of their puts starts before the commit.
std::chrono::system_clock::time_point ExpiryAfter(std::chrono::milliseconds lifetime) {
  return TimePointOf(EndAfter(MonotonicClock().UnixNow(), lifetime));
}

// Adds writes with a lifetime, under the names of the plain ones.
struct ExpiringBatch {
  void Put(std::string_view key, std::string_view value) const {
    batch.Put(key, value, ExpiryAfter(lifetime));
  }
  void Add(std::string_view key, std::int64_t number) const {
    batch.AddWithExpiry(key, number, lifetime);
  }
  void Append(std::string_view key, std::string_view bytes) const {
    batch.AppendWithExpiry(key, bytes, lifetime);
  }

  WriteBatch& batch;
  std::chrono::milliseconds lifetime;
};

template <typename Write>
void WriteExpiring(WriteBatch& batch, std::chrono::milliseconds lifetime, const Write& write) {
  const ExpiringBatch expiring{batch, lifetime};
  write(expiring);
}

// The weakest durability leaves the choice to the commit.
template <typename Write>
void WriteExpiring(Transaction& transaction, std::chrono::milliseconds lifetime,
                   const Write& write) {
  write(
      transaction.SetWriteOptions({.durability = Durability::kProcess, .expire_after = lifetime}));
  transaction.SetWriteOptions({.durability = Durability::kProcess});
}

class Batch {
 public:
  explicit Batch(const Database& database)
      : state_(std::make_shared<State>(State{.writer = database.held()})),
        keyspace_(database.held()) {}
  Batch(const Batch& other, const Database& keyspace)
      : state_(other.state_), keyspace_(keyspace.held()), nesting_(other.nesting_.ForView()) {}

  // Calls `write` on the batch, targeting this object's keyspace.
  template <typename Write>
  void Add(const Write& write) {
    const std::shared_ptr<OpenDatabase> keyspace = keyspace_->Use();
    DropFailed();
    if (state_->batch.empty() || state_->target.lock() != keyspace_) {
      state_->batch.For(**keyspace);
      state_->target = keyspace_;
    }
    write(state_->batch);
  }
  void Commit(const WriteOptions& options = {}) {
    const std::shared_ptr<OpenDatabase> writer = state_->writer->Use();
    WriteBatch batch = TakeForCommit();
    writer->BeforeWrite();
    Interruption interruption;
    const Result<void> written =
        WithoutGil(interruption, [&] { return (*writer)->Write(batch, options); });
    if (!written) {
      KeepFailed(batch);
    }
    ThrowIfInterrupted(interruption);
    Value(written);
  }
  // Other threads and tasks may use the state during the write.
  WriteBatch TakeForCommit() {
    if (std::exchange(state_->has_lost_writes, false)) {
      Warn(kDiscardedByInnerBlock);
    }
    WriteBatch batch;
    MoveOperations(state_->failed, batch);
    for (WriteBatch& completed : state_->completed) {
      MoveOperations(completed, batch);
    }
    MoveOperations(state_->batch, batch);
    return batch;
  }
  void KeepFailed(WriteBatch& batch) { MoveOperations(batch, state_->failed); }
  void Discard() {
    std::exchange(state_->failed, {});
    DiscardPending(nesting_.is_inner());
  }
  void Enter() {
    state_->completed.emplace_back();
    nesting_.Enter();
    follows_writes_ = !state_->batch.empty();
  }
  void Exit(bool has_raised) {
    if (Leave(has_raised)) {
      Commit();
    }
  }
  // Ends a block, and returns whether to commit. An exception keeps the writes of a failed commit,
  // which its handler may retry.
  bool Leave(bool has_raised) {
    const bool is_inner = nesting_.Exit();
    if (has_raised) {
      state_->has_lost_writes = state_->has_lost_writes || follows_writes_;
      DiscardPending(is_inner);
    }
    std::vector<WriteBatch>& completed = state_->completed;
    MoveOperations(state_->batch, completed.back());
    if (completed.size() > 1) {  // ExitStack.push enters nothing.
      MoveOperations(completed.back(), completed[completed.size() - 2]);
      completed.pop_back();
    }
    if (has_raised || is_inner) {
      return false;
    }
    DropFailed();
    return true;
  }
  std::size_t size() const {
    std::size_t count = state_->failed.count() + state_->batch.count();
    for (const WriteBatch& completed : state_->completed) {
      count += completed.count();
    }
    return count;
  }

 private:
  struct State {
    HeldDatabase writer;
    WriteBatch failed{};  // The operations of a commit that raised.
    // For the batch and then each open block, those up to the end of the last block within it.
    std::vector<WriteBatch> completed = std::vector<WriteBatch>(1);
    WriteBatch batch{};                          // Those since.
    std::weak_ptr<Held<OpenDatabase>> target{};  // Keyspace of the last operation.
    bool has_lost_writes = false;                // See kDiscardedByInnerBlock.
  };

  // A loop of inner blocks can skip one, and keep the others.
  void DiscardPending(bool is_inner) {
    std::exchange(state_->batch, {});
    if (is_inner) {
      std::exchange(state_->completed.back(), {});
    } else {
      state_->completed = std::vector<WriteBatch>(state_->completed.size());
      state_->has_lost_writes = false;
    }
  }

  // Only commit() retries. A program that goes on otherwise may add the same operations again, or
  // skip an invalid one.
  void DropFailed() {
    if (!state_->failed.empty()) {
      Warn(
          "the batch drops the writes of its failed commit: first call commit() again to write "
          "them, or discard() to drop them without this warning");
      std::exchange(state_->failed, {});
    }
  }

  std::shared_ptr<State> state_;
  HeldDatabase keyspace_;
  BlockNesting nesting_;
  bool follows_writes_ = false;  // This object's block began after other writes.
};

struct TransactionSlot {
  Transaction transaction;
  bool is_spent = false;  // It was committed or moved out.
};
using SharedTransaction = Synchronized<TransactionSlot>;

// Returns the slot as it was.
TransactionSlot TakeSlot(SharedTransaction& shared) {
  return shared.Do([](TransactionSlot& slot) {
    return Result(TransactionSlot{std::move(slot.transaction), std::exchange(slot.is_spent, true)});
  });
}

class HeldTransaction final : public Reader {
 public:
  HeldTransaction(const Database& database, Transaction transaction)
      : Reader(database.dependents()),
        state_(dependents()->Add(SharedTransaction(TransactionSlot{std::move(transaction)}),
                                 "transaction")),
        keyspace_(database.held()) {}
  HeldTransaction(const HeldTransaction& other, const Database& keyspace)
      : Reader(other),
        state_(other.state_),
        keyspace_(keyspace.held()),
        nesting_(other.nesting_.ForView()),
        has_inner_failure_(other.has_inner_failure_),
        is_used_(other.is_used_) {}

  // Calls `work` on the transaction, targeting this object's keyspace.
  template <typename Work>
  auto Do(const Work& work) const {
    *is_used_ = true;
    const auto state = state_->Use();
    const std::shared_ptr<OpenDatabase> keyspace = keyspace_->Use();
    return state->Do([&](TransactionSlot& slot) {
      return slot.is_spent ? EndedElsewhere() : work(slot.transaction.For(**keyspace));
    });
  }

  py::object Get(std::string_view key) const override {
    return BytesOrNone(Do([&](Transaction& transaction) { return transaction.Get(key); }));
  }
  bool Contains(std::string_view key) const override {
    return Do([&](Transaction& transaction) { return transaction.Contains(key); });
  }
  py::list MultiGet(KeySpan keys) const override {
    return ReadInChunks(keys, [this](KeySpan chunk) {
      return Do([&](Transaction& transaction) { return transaction.MultiGet(chunk); });
    });
  }
  std::uint64_t Count(const ScanOptions& range) const override {
    return Do([&](Transaction& transaction) { return transaction.Count(range); });
  }
  Iterator NewIterator(const ScanOptions& options) const override {
    return Do([&](Transaction& transaction) { return Result(transaction.NewIterator(options)); });
  }
  // Prefetched entries can cause conflicts too.
  std::size_t InitialFetchSize() const override { return 1; }

  template <typename Write>
  void Add(const Write& write) const {
    Do([&](Transaction& transaction) {
      write(transaction);
      return Result<void>();
    });
  }
  void Commit(const WriteOptions& options = {}) {
    EndForCommit()->Do([&](TransactionSlot& slot) {
      return std::exchange(slot.is_spent, true) ? EndedElsewhere()
                                                : slot.transaction.Commit(options);
    });
  }
  // Ends this object, and all its views.
  std::shared_ptr<SharedTransaction> EndForCommit() {
    std::shared_ptr<SharedTransaction> state = Use();
    state_->End();
    if (!keyspace_->released()) {
      keyspace_->Use()->BeforeWrite();
    }
    return state;
  }
  std::shared_ptr<SharedTransaction> Use() const { return state_->Use(); }
  void Enter() { nesting_.Enter(); }
  void Exit(bool has_raised) {
    const bool is_inner = nesting_.Exit();
    if (has_raised) {
      *has_inner_failure_ = *has_inner_failure_ || (is_inner && !has_ended());
      Discard();
    } else if (!is_inner && NeedsCommit()) {
      Commit();
    }
  }
  // For the end of the outer block or the body, which the program may take for a commit.
  bool NeedsCommit() {
    if (std::exchange(*has_inner_failure_, false)) {
      Warn(kDiscardedByInnerBlock);
    }
    return !has_ended();
  }
  void Discard() { state_->End(); }
  bool has_ended() const { return state_->has_ended(); }
  bool is_used() const { return *is_used_; }
  bool has_views() const { return state_.use_count() > 1; }

 private:
  static Error EndedElsewhere() {
    return {ErrorCode::kClosed, "another thread has ended the transaction"};
  }

  std::shared_ptr<Held<SharedTransaction>> state_;
  HeldDatabase keyspace_;
  BlockNesting nesting_;
  std::shared_ptr<bool> has_inner_failure_ = std::make_shared<bool>(false);
  std::shared_ptr<bool> is_used_ = std::make_shared<bool>(false);  // For a read or a write.
};

// How one run of the function of `transact` has ended.
struct BodyOutcome {
  py::object result{};
  std::optional<py::error_already_set> exception{};
  bool needs_commit = false;  // False if it has raised, or has ended the transaction itself.
  bool may_rerun = true;
};

// Whether a function has returned its work instead of doing it, as one with `async` or `yield`
// does. A generator expression is an ordinary result: the function that returns it has run.
bool IsDeferredWork(const py::object& result) {
  PyObject* const object = result.ptr();
  if (PyGen_Check(object) != 0) {
    return result.attr("gi_code").attr("co_name").cast<std::string>() != "<genexpr>";
  }
  const PyAsyncMethods* const methods = Py_TYPE(object)->tp_as_async;
  return PyAsyncGen_CheckExact(object) != 0 || (methods != nullptr && methods->am_await != nullptr);
}

// Whether the work has a transaction as an argument or an attribute.
bool TakesTransaction(const py::object& work) {
  const py::object referents = Call(py::module_::import("gc").attr("get_referents"), work);
  return std::any_of(referents.begin(), referents.end(),
                     [](py::handle each) { return py::isinstance<HeldTransaction>(each); });
}

// Checks that the body has left no work that could still use the transaction, which only the caller
// may otherwise refer to. A body may return other work, such as a message to send after the commit.
//
// If the body has used the transaction and has not passed it on, the program may want the commit.
// A lazy iterator, such as a generator expression or a map, raises what its first step would raise.
void CheckBodyHasRun(const py::object& result, const py::object& transaction) {
  const auto& held = transaction.cast<const HeldTransaction&>();
  const auto is_referenced = [&] { return transaction.ref_count() > 1 || held.has_views(); };
  const bool is_deferred = IsDeferredWork(result);
  const bool is_lazy = !held.is_used() && PyIter_Check(result.ptr()) != 0;
  if (!(is_deferred || is_lazy) || !is_referenced()) {
    return;
  }
  Call(py::module_::import("gc").attr("collect"));  // Garbage in a cycle may hold the reference.
  if (!is_referenced()) {
    return;
  }
  if (held.is_used() && !TakesTransaction(result)) {
    return Warn(
        "the function of transact has returned work that is not part of the transaction: do it "
        "before the function returns");
  }
  if (PyCoro_CheckExact(result.ptr()) != 0) {
    Call(result.attr("close"));  // Python would also warn that it was never awaited.
  }
  const py::object closed = py::module_::import("firn.errors").attr("Closed");
  PyErr_Format(is_deferred ? PyExc_TypeError : closed.ptr(),
               "the function of transact has returned a '%s' object instead of doing its work, so "
               "nothing was written: %s",
               Py_TYPE(result.ptr())->tp_name,
               is_deferred ? "define it with a plain def, without async or yield. For an async "
                             "def, open the database with firn.aio.open"
                           : "the transaction has ended, so return a list");
  throw py::error_already_set();
}

// Lends `transaction` to `body`. The Python object ends on return, even if the application keeps a
// reference, for example in a generator.
//
// A body that has ended the transaction itself runs again only if it may have read stale data.
BodyOutcome RunBody(const Database& database, const py::function& body, Transaction& transaction,
                    bool is_tentative) {
  struct DiscardGuard {
    ~DiscardGuard() { transaction.Discard(); }
    HeldTransaction& transaction;
  };
  CheckSignals();
  database.held()->Use();  // Throws if it was closed while this thread waited.
  const py::object object =
      py::cast(std::make_unique<HeldTransaction>(database, std::move(transaction)));
  auto& lent = object.cast<HeldTransaction&>();
  const DiscardGuard ended{lent};
  // On a cluster, the engine asks even a failed transaction whether its snapshot was lost. On a
  // directory, this reference would keep the lock after a close.
  const std::shared_ptr<SharedTransaction> kept = database.is_remote() ? lent.Use() : nullptr;
  lent.Enter();  // The body is the outer block.
  BodyOutcome outcome;
  try {
    outcome.result = Call(body, object);
    if (!lent.has_ended()) {
      CheckBodyHasRun(outcome.result, object);
    }
    outcome.needs_commit = lent.NeedsCommit();
  } catch (const py::error_already_set& exception) {
    if (!exception.matches(PyExc_Exception)) {
      throw;  // An interrupt or an exit must not wait for a validation.
    }
    outcome.exception = exception;
  }
  if (outcome.needs_commit) {
    transaction = TakeSlot(*lent.EndForCommit()).transaction;
  } else if (kept != nullptr) {
    TransactionSlot slot = TakeSlot(*kept);
    transaction = std::move(slot.transaction);
    outcome.may_rerun = is_tentative || (!slot.is_spent && outcome.exception);
  }
  return outcome;
}

// Like `raise error from cause`.
[[noreturn]] void ThrowFrom(const Error& error, const py::error_already_set& cause) {
  Failure(error).Restore();
  const py::error_already_set raised;
  if (cause.trace()) {
    PyException_SetTraceback(cause.value().ptr(), cause.trace().ptr());
  }
  PyException_SetCause(raised.value().ptr(), cause.value().inc_ref().ptr());
  throw py::error_already_set(raised);
}

// The engine's loop runs without the GIL, because it may wait for the body of another thread.
py::object Transact(const Database& self, const py::function& body, const py::object& durability) {
  const WriteOptions options = WriteOptionsOf(durability);
  const Error no_commit{ErrorCode::kClosed, {}};
  self.dependents()->WarnOfMirror();
  const std::shared_ptr<OpenDatabase> database = self.held()->Use();
  const GreenletTracker tracker;
  BodyOutcome outcome{.needs_commit = true};
  std::uint64_t conflicts = 0;
  Interruption interruption;
  Result<void> committed;
  {
    const ReleasedGil released(&interruption);
    committed = TransactUntilThrown(
        **database,
        [&](Transaction& transaction) -> Result<void> {
          released.WithGil([&] {
            ThrowIfInterrupted(interruption);
            if (outcome.may_rerun) {
              outcome = {};  // Frees what the last attempt has returned or raised.
              const bool is_tentative = conflicts == 0 && self.dependents()->has_mirror();
              WarnIfStarving(conflicts++);
              outcome = RunBody(self, body, transaction, is_tentative);
            }
          });
          return outcome.needs_commit ? Result<void>() : no_commit;
        },
        options);
  }
  ThrowIfInterrupted(interruption);
  if (outcome.exception && committed.error() == no_commit) {
    throw py::error_already_set(*outcome.exception);
  }
  if (outcome.exception) {
    ThrowFrom(committed.error(), *outcome.exception);
  }
  if (!committed && committed.error() != no_commit) {
    Value(std::move(committed));
  }
  return outcome.result;
}

class HeldBulkLoad {
 public:
  explicit HeldBulkLoad(const Database& database) {
    auto load = database.Derive([](firn::Database& opened) { return opened.BeginBulkLoad(); });
    load_ = database.dependents()->Add(Synchronized(std::move(load)), "bulk load");
  }

  void Put(const Text& key, const Text& value, const py::object& expire_after) const {
    const ExpireAfter lifetime = ExpireAfterOf(expire_after);
    load_->Use()->Do([&](BulkLoad& load) {
      return lifetime ? load.Put(key, value, ExpiryAfter(*lifetime)) : load.Put(key, value);
    });
  }
  void Commit() {
    const auto state = load_->Use();
    load_->End();
    state->Do([](BulkLoad& load) { return load.Finish(); });
  }
  void Discard() { load_->End(); }
  static void Enter() {}  // A load has no views.
  void Exit(bool has_raised) {
    if (has_raised) {
      Discard();
    } else if (!load_->has_ended()) {
      Commit();
    }
  }

 private:
  std::shared_ptr<Held<Synchronized<BulkLoad>>> load_;
};

// Defines a context manager that commits unless the block raises.
template <typename Changes, typename... Bases>
auto DefineContextManager(py::module_& module, const char* name) {
  return py::class_<Changes, Bases...>(module, name, py::module_local())
      .def("discard", &Changes::Discard)
      .def("__enter__",
           [](py::object self) {
             self.cast<Changes&>().Enter();
             return self;
           })
      .def("__exit__", [](Changes& self, py::handle exception_type, py::handle, py::handle) {
        self.Exit(!exception_type.is_none());
      });
}

// Defines a write of a batch or a transaction that takes expire_after.
template <typename Operand, typename Class, typename Write>
void DefineBufferedWrite(Class& type, const char* name, const char* operand_name, Write write) {
  type.def(
      name,
      [write](typename Class::type& self, const Text& key, const Operand& operand,
              const py::object& expire_after) {
        const auto write_to = [&](auto& target) { write(target, key, operand); };
        if (const ExpireAfter lifetime = ExpireAfterOf(expire_after)) {
          self.Add([&](auto& target) { WriteExpiring(target, *lifetime, write_to); });
        } else {
          self.Add(write_to);
        }
      },
      py::arg("key"), py::arg(operand_name), py::kw_only(), py::arg("expire_after") = py::none());
}

template <typename Class>
void DefineAtomicWrites(Class type) {
  using Changes = typename Class::type;
  const auto put = [](Changes& self, const Text& key, const Text& value) {
    self.Add([&](auto& target) { target.Put(key, value); });
  };
  const auto remove = [](Changes& self, const Text& key) {
    self.Add([&](auto& target) { target.Delete(key); });
  };
  DefineBufferedWrite<Text>(
      type, "put", "value",
      [](auto& target, const Text& key, const Text& value) { target.Put(key, value); });
  DefineBufferedWrite<std::int64_t>(
      type, "add", "number",
      [](auto& target, const Text& key, std::int64_t number) { target.Add(key, number); });
  DefineBufferedWrite<Text>(
      type, "append", "bytes",
      [](auto& target, const Text& key, const Text& bytes) { target.Append(key, bytes); });
  type.def("__setitem__", put)
      .def("__delitem__", remove)
      .def("delete", remove, py::arg("key"))
      .def(
          "delete_range",
          [](Changes& self, const Text& lower, const std::optional<Text>& upper) {
            self.Add([&](auto& target) { target.DeleteRange(lower, ViewOf(upper)); });
          },
          py::arg("lower"), py::arg("upper"))
      .def(
          "keyspace",
          [](const Changes& self, const Database& keyspace) { return Changes(self, keyspace); },
          py::arg("keyspace"))
      .def(
          "commit",
          [](Changes& self, const py::object& durability) {
            self.Commit(WriteOptionsOf(durability));
          },
          py::kw_only(), py::arg("durability") = py::none());
}

}  // namespace

void DefineChanges(py::module_& module, DatabaseClass& database) {
  DefineAtomicWrites(DefineContextManager<Batch>(module, "Batch")
                         .def("__len__", &Batch::size)
                         .def("_leave", &Batch::Leave)  // These three are for firn.aio.
                         .def("_take_for_commit", &Batch::TakeForCommit)
                         .def("_keep_failed", &Batch::KeepFailed));
  DefineAtomicWrites(DefineContextManager<HeldTransaction, Reader>(module, "Transaction"));
  DefineContextManager<HeldBulkLoad>(module, "BulkLoad")
      .def("__setitem__", [](const HeldBulkLoad& self, const Text& key,
                             const Text& value) { self.Put(key, value, py::none()); })
      .def("put", &HeldBulkLoad::Put, py::arg("key"), py::arg("value"), py::kw_only(),
           py::arg("expire_after") = py::none())
      .def("finish", &HeldBulkLoad::Commit);
  database.def("batch", [](const Database& self) { return Batch(self); })
      .def("transaction",
           [](const Database& self) {
             self.dependents()->WarnOfMirror();
             return HeldTransaction(self, self.held()->UseToDerive()->Begin());
           })
      .def("transact", &Transact, py::arg("body"), py::kw_only(),
           py::arg("durability") = py::none())
      .def("bulk_load", [](const Database& self) { return HeldBulkLoad(self); });
}

}  // namespace firn::python
