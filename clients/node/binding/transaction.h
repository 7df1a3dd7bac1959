// SPDX-License-Identifier: Apache-2.0
//
// The native side of a transaction. A firn::Transaction is not thread-safe, so each has a queue
// with one worker. Writes need no task of their own: the next read or the commit applies them.
#pragma once

#include <napi.h>

#include <memory>
#include <vector>

#include "db/transaction_attempts.h"
#include "firn/database.h"
#include "lazy.h"
#include "operation.h"
#include "queues.h"

namespace firn::node {

// What the attempts of one `transact` on a cluster share.
struct RemoteAttempts {
  std::unique_ptr<TransactionAttempts> policy;
  bool should_rerun = false;
};

class HeldTransaction final : public Napi::ObjectWrap<HeldTransaction> {
 public:
  static Napi::Function Define(Napi::Env env);
  // The arguments are whether it is an attempt of `transact`, and the previous attempt, if any.
  static Napi::Object New(const Napi::CallbackInfo& info, const std::shared_ptr<Database>& database,
                          std::shared_ptr<const Queues> queues);
  explicit HeldTransaction(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<HeldTransaction>(info) {}

 private:
  // The transaction as a call sees it.
  struct Step {
    // Applies the writes that were called since the previous step.
    Transaction& Enter();

    std::shared_ptr<Lazy<Transaction>> transaction;
    std::vector<Operation> writes;
  };

  void CheckActive() const;
  std::shared_ptr<Step> CurrentStep();
  Napi::Value AddRead(Task task);
  Napi::Value ReadMany(const Napi::CallbackInfo& info, bool skips_values);
  Task NewCommit(bool sync);

  Napi::Value AwaitStart(const Napi::CallbackInfo& info);
  Napi::Value GetMany(const Napi::CallbackInfo& info);
  Napi::Value HasMany(const Napi::CallbackInfo& info);
  Napi::Value NewScan(const Napi::CallbackInfo& info);
  void Write(const Napi::CallbackInfo& info);
  void Clear(const Napi::CallbackInfo& info);
  Napi::Value Commit(const Napi::CallbackInfo& info);
  Napi::Value Discard(const Napi::CallbackInfo& info);
  Napi::Value ShouldRerun(const Napi::CallbackInfo& info);

  std::shared_ptr<RemoteAttempts> attempts_;  // Null except for `transact` on a cluster.
  std::shared_ptr<Step> step_;                // Null once ended.
  std::vector<Operation> unapplied_;
  bool is_attempt_ = false;
  bool holds_keys_ = false;  // On a cluster.
  bool has_reads_ = false;
  bool has_scans_ = false;
  bool has_writes_ = false;
  std::shared_ptr<const Queues> queues_;
  const std::shared_ptr<WorkQueue> queue_ = std::make_shared<WorkQueue>(1);
};

}  // namespace firn::node
