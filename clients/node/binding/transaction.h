// SPDX-License-Identifier: Apache-2.0
//
// The native side of a transaction. Writes need no call of their own: the next read or the commit
// applies them.
#pragma once

#include <napi.h>

#include <memory>
#include <vector>

#include "db/async/attempts.h"
#include "db/remote/hold.h"
#include "firn/database.h"
#include "operation.h"
#include "queues.h"

namespace firn::node {

// What the attempts of one `transact` share. One of `remote` and `local` is set.
struct Attempts {
  async::Handle database;
  std::shared_ptr<async::Attempts> remote{};
  std::unique_ptr<TransactionAttempts> local{};  // lib/write-gate.js takes its holds.
  remote::KeyspacesByNumber read_keyspaces{};
};
using SharedAttempts = std::shared_ptr<Attempts>;

class HeldTransaction final : public Napi::ObjectWrap<HeldTransaction> {
 public:
  static Napi::Function Define(Napi::Env env);
  // The arguments are whether it is an attempt of `transact`, the previous attempt, if any, and
  // whether it is the last attempt.
  static Napi::Object New(const Napi::CallbackInfo& info, const async::Handle& database,
                          std::shared_ptr<const Queues> queues);
  explicit HeldTransaction(const Napi::CallbackInfo& info)
      : Napi::ObjectWrap<HeldTransaction>(info) {}

 private:
  void CheckActive() const;
  // Passes the writes so far on to the source, and returns it.
  async::TransactionSource& Flush();
  // Notes a read, and returns its keyspace.
  async::Handle ToRead(const Napi::Value& keyspace);
  Napi::Value ReadMany(const Napi::CallbackInfo& info, ReadMode mode);
  // The queue that an end must follow, or null.
  WorkQueue* PendingReads() const;
  Task<void> End(Result<void> body, const WriteOptions& options);
  Napi::Value AddEndWithoutWrites(Work end);
  Work NewCommit(std::optional<Durability> durability);

  Napi::Value AwaitStart(const Napi::CallbackInfo& info);
  Napi::Value GetMany(const Napi::CallbackInfo& info);
  Napi::Value HasMany(const Napi::CallbackInfo& info);
  Napi::Value NewScan(const Napi::CallbackInfo& info);
  void Write(const Napi::CallbackInfo& info);
  void Clear(const Napi::CallbackInfo& info);
  Napi::Value Commit(const Napi::CallbackInfo& info);
  Napi::Value Discard(const Napi::CallbackInfo& info);
  Napi::Value DescribeRerun(const Napi::CallbackInfo& info);

  SharedAttempts attempts_;  // Null once ended, and for an explicit transaction.
  std::shared_ptr<async::TransactionSource> source_;  // Null once ended.
  std::vector<Operation> unapplied_;
  bool holds_keys_ = false;    // On a cluster.
  bool is_tentative_ = false;  // It may read stale data from a mirror.
  bool has_reads_ = false;
  bool has_scans_ = false;
  bool has_writes_ = false;
  // The end returns the attempts here if the body must run again.
  const std::shared_ptr<SharedAttempts> rerun_ = std::make_shared<SharedAttempts>();
  const std::shared_ptr<const void> read_token_ = std::make_shared<bool>();  // See Work::token.
  std::shared_ptr<const Queues> queues_;
  std::shared_ptr<WorkQueue> queue_;  // Its own.
  std::shared_ptr<WorkQueue> reads_;
};

}  // namespace firn::node
