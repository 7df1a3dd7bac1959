// SPDX-License-Identifier: Apache-2.0
//
// The native side of an abstract-level database and its snapshots. Reads and writes run on worker
// threads. Writes are applied in call order, and a read sees every write that had resolved when it
// was called.
#pragma once

#include <napi.h>

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "firn/database.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {

class HeldSnapshot final : public Napi::ObjectWrap<HeldSnapshot> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "Snapshot", {InstanceMethod<&HeldSnapshot::Close>("close")});
  }
  explicit HeldSnapshot(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldSnapshot>(info) {}

  void Take(const Database& database) { snapshot_.emplace(database.TakeSnapshot()); }
  bool is_open() const { return snapshot_.has_value(); }
  const Snapshot& snapshot() const { return *Opened(Env(), snapshot_, "LEVEL_SNAPSHOT_NOT_OPEN"); }

 private:
  void Close(const Napi::CallbackInfo& /*info*/) { snapshot_.reset(); }

  std::optional<Snapshot> snapshot_;
};

class HeldDatabase final : public Napi::ObjectWrap<HeldDatabase> {
 public:
  static Napi::Function Define(Napi::Env env);
  explicit HeldDatabase(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldDatabase>(info) {}

 private:
  using Info = Napi::CallbackInfo;
  using Work = std::function<Result<void>(Database& database)>;

  Napi::Value Open(const Info& info);
  Napi::Value Close(const Info& info);
  Napi::Value Get(const Info& info);      // key, as text, snapshot
  Napi::Value GetSync(const Info& info);  // key, as text, snapshot
  Napi::Value GetMany(const Info& info);  // keys, as text, snapshot
  Napi::Value HasMany(const Info& info);  // keys, snapshot
  Napi::Value Put(const Info& info);      // key, value, sync
  Napi::Value Delete(const Info& info);   // key, sync
  Napi::Value Write(const Info& info);    // operations, sync
  Napi::Value Clear(const Info& info);    // options, snapshot
  Napi::Value Estimate(const Info& info);
  Napi::Value Compact(const Info& info);
  Napi::Value Describe(const Info& info);
  Napi::Value NewScan(const Info& info);  // options, snapshot
  Napi::Value NewSnapshot(const Info& info);

  const std::shared_ptr<Database>& database() const {
    return Opened(Env(), database_, "LEVEL_DATABASE_NOT_OPEN");
  }
  Napi::Value AddWrite(const Info& info, Work work);
  Napi::Value ReadMany(
      const Info& info, const Napi::Value& snapshot,
      std::function<Napi::Value(Napi::Env, const std::optional<std::string>&)> each);

  std::shared_ptr<Database> database_;  // Null unless open.
  const std::shared_ptr<WorkQueue> reads_ = std::make_shared<WorkQueue>(4);
  const std::shared_ptr<WorkQueue> writes_ = std::make_shared<WorkQueue>(1);
};

// Constructors of the classes that native code instantiates.
struct Classes {
  Napi::FunctionReference scan;
  Napi::FunctionReference snapshot;
};

}  // namespace firn::node
