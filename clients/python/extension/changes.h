// SPDX-License-Identifier: Apache-2.0
//
// Atomic writes: firn.Batch and firn.Transaction. Both are context managers that commit unless the
// block raises.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>

#include "database.h"

namespace firn::python {

class Batch {
 public:
  explicit Batch(const Database& database)
      : state_(std::make_shared<State>(
            State{.batch = {}, .target = nullptr, .writer = database.held()})),
        keyspace_(database.held()) {}
  Batch(const Batch& other, const Database& keyspace)
      : state_(other.state_), keyspace_(keyspace.held()) {}

  // Calls `write` on the batch, targeting this object's keyspace.
  template <typename Write>
  void Add(const Write& write) {
    const std::shared_ptr<OpenDatabase> keyspace = keyspace_->Use();
    if (std::exchange(state_->target, keyspace.get()) != keyspace.get()) {
      state_->batch.For(**keyspace);
    }
    write(state_->batch);
  }
  void Commit(const WriteOptions& options);
  void Discard() {
    std::exchange(state_->batch, {});
    state_->target = nullptr;
  }
  static bool has_ended() { return false; }  // A batch is reusable after a commit.
  std::size_t size() const { return state_->batch.count(); }

 private:
  struct State {
    WriteBatch batch;
    const OpenDatabase* target;  // Keyspace of the last operation.
    HeldDatabase writer;
  };

  std::shared_ptr<State> state_;
  HeldDatabase keyspace_;
};

class HeldTransaction final : public Reader {
 public:
  explicit HeldTransaction(const Database& database);
  HeldTransaction(const HeldTransaction& other, const Database& keyspace)
      : Reader(other), state_(other.state_), keyspace_(keyspace.held()) {}

  py::object Get(std::string_view key) const override;
  Iterator NewIterator(const ScanOptions& options) const override;

  template <typename Write>
  void Add(const Write& write) const {
    Do([&](Transaction& transaction) {
      write(transaction);
      return Result<void>();
    });
  }
  void Commit(const WriteOptions& options);
  void Discard() { state_->End(); }
  bool has_ended() const { return state_->has_ended(); }

 private:
  // Prefetched entries can cause conflicts too.
  std::size_t FirstFetch() const override { return 1; }

  // The mutex serializes Python threads.
  struct State {
    explicit State(Transaction begun) : transaction(std::move(begun)) {}
    State(State&& other) noexcept : transaction(std::move(other.transaction)) {}

    std::mutex mutex;
    Transaction transaction;
  };

  template <typename Work>
  auto Do(const Work& work) const {
    const std::shared_ptr<State> state = state_->Use();
    const std::shared_ptr<OpenDatabase> keyspace = keyspace_->Use();
    return Value(WithoutGil([&] {
      const std::scoped_lock lock(state->mutex);
      return work(state->transaction.For(**keyspace));
    }));
  }

  std::shared_ptr<Held<State>> state_;
  HeldDatabase keyspace_;
};

void DefineChanges(py::module_& module);

}  // namespace firn::python
