// SPDX-License-Identifier: Apache-2.0
//
// The native side of a transaction. A firn::Transaction is not thread-safe, so each has a queue
// with one worker. Writes need no task of their own: the next read or the commit applies them.
#pragma once

#include <napi.h>

#include <functional>
#include <memory>
#include <vector>

#include "firn/database.h"
#include "work_queue.h"

namespace firn::node {

class HeldTransaction final : public Napi::ObjectWrap<HeldTransaction> {
 public:
  static Napi::Function Define(Napi::Env env);
  // The commit takes its turn in `commits`. If that is null, it waits for no other write.
  static Napi::Object New(Napi::Env env, const Database& database,
                          std::shared_ptr<WorkQueue> commits);
  explicit HeldTransaction(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<HeldTransaction>(info) {}

 private:
  // Returns a task that applies the writes so far, and then calls `work` with the transaction.
  template <typename Work>
  auto AfterWrites(Work work);
  template <typename Read, typename Convert>
  Napi::Value ReadMany(const Napi::CallbackInfo& info, Read read, Convert convert);
  void CheckActive() const;

  Napi::Value GetMany(const Napi::CallbackInfo& info);
  Napi::Value HasMany(const Napi::CallbackInfo& info);
  Napi::Value NewScan(const Napi::CallbackInfo& info);
  void Write(const Napi::CallbackInfo& info);
  void Clear(const Napi::CallbackInfo& info);
  Napi::Value Commit(const Napi::CallbackInfo& info);
  Napi::Value Discard(const Napi::CallbackInfo& info);

  std::shared_ptr<Transaction> transaction_;  // Null once ended.
  std::vector<std::function<void(Transaction&)>> unapplied_;
  bool has_writes_ = false;
  const std::shared_ptr<WorkQueue> queue_ = std::make_shared<WorkQueue>(1);
  std::shared_ptr<WorkQueue> commits_;
};

}  // namespace firn::node
