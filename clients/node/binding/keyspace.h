// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes one keyspace, or the database's own keys. The writes of all keyspaces are
// applied in call order, and a read sees every write that had resolved when it was called.
#pragma once

#include <napi.h>

#include <memory>
#include <vector>

#include "firn/database.h"
#include "operation.h"
#include "queues.h"

namespace firn::node {

class HeldKeyspace final : public Napi::ObjectWrap<HeldKeyspace> {
 public:
  static Napi::Function Define(Napi::Env env);
  static Napi::Object New(Napi::Env env, std::shared_ptr<Database> keyspace,
                          std::shared_ptr<const Queues> queues);
  // Throws if the handle is closed.
  static const std::shared_ptr<Database>& Of(const Napi::Value& value);
  explicit HeldKeyspace(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldKeyspace>(info) {}

 private:
  const std::shared_ptr<Database>& keyspace() const;
  template <typename Convert>
  Napi::Value ReadKeys(const Napi::CallbackInfo& info, std::vector<std::string> keys, ReadMode mode,
                       Convert convert) const;
  Napi::Value AddWrite(Operation operation, std::optional<Durability> durability) const;

  Napi::Value Close(const Napi::CallbackInfo& info);
  Napi::Value Get(const Napi::CallbackInfo& info);
  Napi::Value GetSync(const Napi::CallbackInfo& info);
  Napi::Value GetMany(const Napi::CallbackInfo& info);
  Napi::Value HasMany(const Napi::CallbackInfo& info);
  Napi::Value Put(const Napi::CallbackInfo& info);
  Napi::Value Delete(const Napi::CallbackInfo& info);
  Napi::Value Write(const Napi::CallbackInfo& info);
  Napi::Value Increment(const Napi::CallbackInfo& info);
  Napi::Value Clear(const Napi::CallbackInfo& info);
  Napi::Value Estimate(const Napi::CallbackInfo& info);
  Napi::Value Compact(const Napi::CallbackInfo& info);
  Napi::Value NewBulkLoad(const Napi::CallbackInfo& info);
  Napi::Value NewChanges(const Napi::CallbackInfo& info);
  Napi::Value NewScan(const Napi::CallbackInfo& info);
  Napi::Value NewSnapshot(const Napi::CallbackInfo& info);

  std::shared_ptr<Database> keyspace_;  // Null once closed.
  std::shared_ptr<const Queues> queues_;
};

// Converts the operations of a batch, which are the first argument. The next two have each one's
// keyspace and time to live. They are sparse arrays or undefined, so that a plain batch needs no
// further lookups.
std::vector<Operation> OperationsOf(const Napi::CallbackInfo& info,
                                    const std::shared_ptr<Database>& own);

}  // namespace firn::node
