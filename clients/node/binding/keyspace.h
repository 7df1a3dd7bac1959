// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes one keyspace, or the database's own keys, on worker threads. The writes of all
// keyspaces are applied in call order, and a read sees every write that had resolved when it was
// called.
#pragma once

#include <napi.h>

#include <memory>

#include "firn/database.h"
#include "work_queue.h"

namespace firn::node {

// A database's keyspaces share its queues.
struct Queues {
  std::shared_ptr<WorkQueue> reads = std::make_shared<WorkQueue>(4);
  std::shared_ptr<WorkQueue> writes = std::make_shared<WorkQueue>(1);
};

class HeldKeyspace final : public Napi::ObjectWrap<HeldKeyspace> {
 public:
  static Napi::Function Define(Napi::Env env);
  static Napi::Object New(Napi::Env env, std::shared_ptr<Database> keyspace, const Queues& queues);
  // Throws if the handle is closed.
  static const std::shared_ptr<Database>& Of(const Napi::Value& value);
  explicit HeldKeyspace(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldKeyspace>(info) {}

 private:
  const std::shared_ptr<Database>& keyspace() const;
  template <typename Read, typename Convert>
  Napi::Value ReadMany(const Napi::CallbackInfo& info, Read read, Convert convert);
  template <typename Work>
  Napi::Value AddWrite(Work work);

  Napi::Value Close(const Napi::CallbackInfo& info);
  Napi::Value Get(const Napi::CallbackInfo& info);
  Napi::Value GetSync(const Napi::CallbackInfo& info);
  Napi::Value GetMany(const Napi::CallbackInfo& info);
  Napi::Value HasMany(const Napi::CallbackInfo& info);
  Napi::Value Put(const Napi::CallbackInfo& info);
  Napi::Value Delete(const Napi::CallbackInfo& info);
  Napi::Value Write(const Napi::CallbackInfo& info);
  Napi::Value Clear(const Napi::CallbackInfo& info);
  Napi::Value Estimate(const Napi::CallbackInfo& info);
  Napi::Value Compact(const Napi::CallbackInfo& info);
  Napi::Value NewScan(const Napi::CallbackInfo& info);
  Napi::Value NewSnapshot(const Napi::CallbackInfo& info);

  std::shared_ptr<Database> keyspace_;  // Null once closed.
  Queues queues_{.reads = nullptr, .writes = nullptr};
};

}  // namespace firn::node
