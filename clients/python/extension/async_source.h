// SPDX-License-Identifier: Apache-2.0
//
// The native halves of the databases, snapshots and transactions of firn.aio. No method blocks. One
// that returns a CallId has started a call of the AsyncLoop.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "async_loop.h"
#include "block_nesting.h"
#include "database.h"
#include "db/async/source.h"

namespace firn::python {

// A scan. The outcome of `fetch` is a list of the next rows.
struct Feed {
  std::function<CallId()> fetch;
};

// The reads of one keyspace. By itself, it reads the latest state.
class AsyncSource {
 public:
  AsyncSource(std::shared_ptr<AsyncLoop> loop, const Database& keyspace)
      : loop_(std::move(loop)),
        dependents_(keyspace.dependents()),
        keyspace_(keyspace.held()),
        source_(dependents_->Add(async::LatestState(), "database")) {}
  AsyncSource(const AsyncSource&) = default;
  AsyncSource& operator=(const AsyncSource&) = delete;
  virtual ~AsyncSource() = default;

  CallId Get(const py::handle& key) const;
  CallId Contains(const py::handle& key) const;
  CallId MultiGet(const py::object& keys) const;
  CallId Count(ScanOptions range) const;
  Feed Scan(ScanOptions range, ReadMode mode) const;

  AsyncLoop& loop() const { return *loop_; }
  Dependents& dependents() const { return *dependents_; }
  std::shared_ptr<firn::Database> keyspace() const { return keyspace_->Use()->shared(); }
  bool has_keyspace() const { return !keyspace_->released(); }
  void ReleaseKeyspace() const { keyspace_->Release(); }
  void BeforeWrite() const {
    if (has_keyspace()) {
      keyspace_->Use()->BeforeWrite();
    }
  }
  const std::shared_ptr<AsyncLoop>& shared_loop() const { return loop_; }

 protected:
  // Reads the keyspace of `base` from `source`. `name` is for errors.
  AsyncSource(const AsyncSource& base, std::shared_ptr<async::Source> source, const char* name)
      : loop_(base.loop_),
        dependents_(base.dependents_),
        keyspace_(base.keyspace_),
        source_(dependents_->Add(std::move(source), name)) {}
  // A view of `whole` for the keyspace of `keyspace`.
  AsyncSource(const AsyncSource& whole, const AsyncSource& keyspace)
      : loop_(whole.loop_),
        dependents_(whole.dependents_),
        keyspace_(keyspace.keyspace_),
        source_(whole.source_),
        nesting_(whole.nesting_) {}

  template <typename Kind>
  std::shared_ptr<Kind> source() const {
    return std::static_pointer_cast<Kind>(*source_->Use());
  }
  Held<std::shared_ptr<async::Source>>& held() const { return *source_; }
  BlockNesting& nesting() const { return *nesting_; }

 private:
  // See Reader::InitialFetchSize.
  virtual std::size_t InitialFetchSize() const { return 16; }
  Task<async::Values> Read(std::vector<std::string> keys, ReadMode mode) const;

  std::shared_ptr<AsyncLoop> loop_;
  std::shared_ptr<Dependents> dependents_;
  HeldDatabase keyspace_;
  std::shared_ptr<Held<std::shared_ptr<async::Source>>> source_;
  std::shared_ptr<BlockNesting> nesting_ = std::make_shared<BlockNesting>();
};

using AsyncSourceClass = py::class_<AsyncSource>;

AsyncSourceClass DefineAsyncSource(py::module_& module);
// These add calls to `source`, which are only for one that reads the latest state.
void DefineAsyncTransactions(py::module_& module, AsyncSourceClass& source);
void DefineAsyncDatabase(py::module_& module, AsyncSourceClass& source);
void DefineChangeStreams(py::module_& module, DatabaseClass& database, AsyncSourceClass& source);

}  // namespace firn::python
