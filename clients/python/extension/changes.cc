// SPDX-License-Identifier: Apache-2.0
//
// Atomic writes (firn.Batch, firn.Transaction, firn.BulkLoad).
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "block_nesting.h"
#include "database.h"
#include "failure.h"
#include "firn/bulk_load.h"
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

// Adds writes with a lifetime, under the names of the plain ones.
struct ExpiringBatch {
  void Put(std::string_view key, std::string_view value) const {
    batch.PutWithExpiry(key, value, lifetime);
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

// The consumer of a generator never sees the exception that closes it.
bool IsClosingGenerator() {
  const auto handled = py::reinterpret_steal<py::object>(PyErr_GetHandledException());
  return PyErr_GivenExceptionMatches(handled.ptr(), PyExc_GeneratorExit) != 0;
}

class Batch {
 public:
  explicit Batch(const Database& database)
      : state_(std::make_shared<State>(State{.writer = database.held()})),
        keyspace_(database.held()) {}
  Batch(const Batch& other, const Database& keyspace)
      : state_(other.state_), keyspace_(keyspace.held()), is_view_(true) {}

  // Calls `write` on the batch, targeting this object's keyspace.
  template <typename Write>
  void Add(const Write& write) {
    const std::shared_ptr<OpenDatabase> keyspace = keyspace_->Use();
    CheckNoFailedCommit();
    state_->nesting.NoteWrite();
    WriteBatch& batch = state_->pending.back();
    if (batch.empty() || state_->target.lock() != keyspace_) {
      batch.For(**keyspace);
      state_->target = keyspace_;
    }
    write(batch);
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
    if (state_->nesting.has_lost_writes()) {
      BlockNesting::ThrowLostWrites();
    }
    WriteBatch batch;
    MoveOperations(state_->failed, batch);
    for (WriteBatch& pending : state_->pending) {
      MoveOperations(pending, batch);
    }
    return batch;
  }
  void KeepFailed(WriteBatch& batch) { MoveOperations(batch, state_->failed); }
  void Discard() {
    BlockNesting& nesting = state_->nesting;
    std::exchange(state_->failed, {});
    if (const auto depth = is_view_ ? nesting.InnerDepthOf(this) : std::nullopt) {
      UndoFrom(*depth + 1);
    } else {
      DiscardPendingFrom(0);
      nesting.set_has_lost_writes(nesting.has_lost_writes() && nesting.has_inner_block());
    }
  }
  void Enter() {
    state_->nesting.Enter(this);
    state_->pending.emplace_back();
  }
  void Exit(bool has_raised) {
    if (Leave(has_raised)) {
      Commit();
    }
  }
  // Ends a block, and returns whether to commit. An exception keeps the writes of a failed commit,
  // which its handler may retry.
  bool Leave(bool has_raised) {
    BlockNesting& nesting = state_->nesting;
    std::vector<WriteBatch>& pending = state_->pending;
    const BlockNesting::Position position = nesting.Exit();
    const bool is_inner = position == BlockNesting::Position::kInner;
    if (is_inner && has_raised) {
      UndoFrom(pending.size() - 1);
    }
    if (pending.size() > 1) {  // ExitStack.push enters nothing.
      MoveOperations(pending.back(), pending[pending.size() - 2]);
      pending.pop_back();
      state_->target.reset();
    }
    if (is_inner) {
      return false;
    }
    if (has_raised || nesting.has_lost_writes() || position != BlockNesting::Position::kOuter) {
      const bool loses_writes_unseen = has_raised && size() > 0 && IsClosingGenerator();
      DiscardPendingFrom(0);
      nesting.set_has_lost_writes(nesting.has_block() || loses_writes_unseen);
      if (!has_raised) {
        BlockNesting::ThrowLostWrites();
      }
      return false;
    }
    CheckNoFailedCommit();
    return true;
  }
  std::size_t size() const {
    std::size_t count = state_->failed.count();
    for (const WriteBatch& pending : state_->pending) {
      count += pending.count();
    }
    return count;
  }

 private:
  struct State {
    HeldDatabase writer;
    BlockNesting nesting{};
    WriteBatch failed{};  // The operations of a commit that raised.
    // The operations from before the outer block, and then those of each open block.
    std::vector<WriteBatch> pending = std::vector<WriteBatch>(1);
    std::weak_ptr<Held<OpenDatabase>> target{};  // Keyspace of the last operation.
  };

  void DiscardPendingFrom(std::size_t first) {
    const std::size_t count = state_->pending.size();
    state_->pending.resize(first);
    state_->pending.resize(count);
  }
  // Undoes an inner block, so that a loop of such blocks can skip one and keep the others.
  void UndoFrom(std::size_t first) {
    DiscardPendingFrom(first);
    if (state_->nesting.is_interleaved()) {
      state_->nesting.set_has_lost_writes(true);
    }
  }
  // A program that goes on may add the same operations again, or may count on the earlier ones.
  void CheckNoFailedCommit() const {
    if (!state_->failed.empty()) {
      throw Failure({ErrorCode::kInvalidArgument,
                     "the batch still has the writes of its failed commit: first call commit() "
                     "again to write them, or discard() to drop them"});
    }
  }

  std::shared_ptr<State> state_;
  HeldDatabase keyspace_;
  bool is_view_ = false;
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
        nesting_(other.nesting_),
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
  void Enter() { nesting_->Enter(this); }
  void Exit(bool has_raised) {
    if (Leave(has_raised)) {
      Commit();
    }
  }
  // Ends a block, and returns whether to commit.
  bool Leave(bool has_raised) { return nesting_->ExitOrDiscard(*this, has_raised); }
  void Discard() {
    state_->End();
    nesting_->set_has_lost_writes(false);
  }
  bool has_ended() const { return state_->has_ended(); }
  bool is_used() const { return *is_used_; }
  bool has_views() const { return state_.use_count() > 1; }

 private:
  static Error EndedElsewhere() {
    return {ErrorCode::kClosed, "another thread has ended the transaction"};
  }

  std::shared_ptr<Held<SharedTransaction>> state_;
  HeldDatabase keyspace_;
  std::shared_ptr<BlockNesting> nesting_ = std::make_shared<BlockNesting>();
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

// Checks that the body has left no work that could still use the transaction, which only the caller
// may otherwise refer to. A body may return other work, such as a message to send after the commit.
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
    outcome.needs_commit = lent.Leave(/*has_raised=*/false);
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
      return lifetime ? load.PutWithExpiry(key, value, *lifetime) : load.Put(key, value);
    });
  }
  void Commit() {
    const auto state = load_->Use();
    load_->End();
    state->Do([](BulkLoad& load) { return load.Finish(); });
  }
  void Discard() {
    load_->End();
    nesting_.set_has_lost_writes(false);
  }
  bool has_ended() const { return load_->has_ended(); }
  void Enter() { nesting_.Enter(this); }
  void Exit(bool has_raised) {
    if (nesting_.ExitOrDiscard(*this, has_raised)) {
      Commit();
    }
  }

 private:
  std::shared_ptr<Held<Synchronized<BulkLoad>>> load_;
  BlockNesting nesting_;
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
      py::arg("key"), py::arg(operand_name).noconvert(), py::kw_only(),
      py::arg("expire_after") = py::none());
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
