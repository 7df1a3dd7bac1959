// SPDX-License-Identifier: Apache-2.0
//
// The native side of a bulk load. lib/bulk-load.js feeds it in chunks.
#pragma once

#include <napi.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "firn/database.h"
#include "queues.h"

namespace firn::node {

class HeldBulkLoad final : public Napi::ObjectWrap<HeldBulkLoad> {
 public:
  static Napi::Function Define(Napi::Env env);
  static Napi::Object New(Napi::Env env, const std::shared_ptr<Database>& keyspace,
                          std::shared_ptr<const Queues> queues);
  explicit HeldBulkLoad(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldBulkLoad>(info) {}

 private:
  using Load = std::shared_ptr<std::optional<Result<BulkLoad>>>;  // The first flush begins it.
  struct Row {
    std::string key;
    std::string value;
    std::optional<std::chrono::milliseconds> expires;  // Since 1970.
  };

  const Load& load() const;

  void Put(const Napi::CallbackInfo& info);
  Napi::Value Flush(const Napi::CallbackInfo& info);
  Napi::Value Finish(const Napi::CallbackInfo& info);
  Napi::Value Close(const Napi::CallbackInfo& info);

  std::shared_ptr<Database> keyspace_;  // Null after the first flush.
  Load load_;                           // Null once ended.
  std::vector<Row> rows_;
  std::shared_ptr<const Queues> queues_;
  const std::shared_ptr<WorkQueue> queue_ = WorkQueue::New({.is_fast = true});
};

}  // namespace firn::node
