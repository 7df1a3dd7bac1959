// SPDX-License-Identifier: Apache-2.0
#include "transaction.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "classes.h"
#include "keyspace.h"
#include "scan.h"
#include "values.h"

namespace firn::node {
namespace {

// Returns an empty value for each key that exists, and reads no large value.
Result<ReadRequest::Values> FindEach(Transaction& transaction, ReadRequest::Keys keys) {
  ReadRequest::Values values;
  for (const std::string_view key : keys) {
    const Result<bool> found = transaction.Contains(key);
    if (!found) {
      return found.error();
    }
    values.push_back(*found ? std::optional(std::string()) : std::nullopt);
  }
  return values;
}

Result<void> EndAttempt(RemoteAttempts* attempts, Transaction& transaction, Result<void> outcome) {
  if (attempts != nullptr) {
    attempts->should_rerun = attempts->policy->EndAttempt(transaction, outcome);
  }
  return outcome;
}

}  // namespace

Transaction& HeldTransaction::Step::Enter() {
  Transaction& entered = transaction->Get();
  for (const Operation& write : std::exchange(writes, {})) {
    ApplyOperation(write, entered);
  }
  return entered;
}

Napi::Function HeldTransaction::Define(Napi::Env env) {
  using Self = HeldTransaction;
  return DefineClass(
      env, "Transaction",
      {InstanceMethod<&Self::GetMany>("getMany"), InstanceMethod<&Self::HasMany>("hasMany"),
       InstanceMethod<&Self::NewScan>("scan"), InstanceMethod<&Self::Write>("write"),
       InstanceMethod<&Self::Clear>("clear"), InstanceMethod<&Self::Commit>("commit"),
       InstanceMethod<&Self::Discard>("discard"), InstanceMethod<&Self::AwaitStart>("started"),
       InstanceMethod<&Self::ShouldRerun>("shouldRerun")});
}

Napi::Object HeldTransaction::New(const Napi::CallbackInfo& info,
                                  const std::shared_ptr<Database>& database,
                                  std::shared_ptr<const Queues> queues) {
  const Napi::Env env = info.Env();
  const bool is_attempt = info[0].ToBoolean();
  const Napi::Value previous = info[1];
  const Napi::Object object = Classes::Of(env).transaction.New({});
  HeldTransaction& held = *Unwrap(object);
  held.step_ = std::make_shared<Step>();
  if (is_attempt && queues->is_remote) {
    held.attempts_ =
        previous.IsObject()
            ? Unwrap(previous.As<Napi::Object>())->attempts_
            : std::make_shared<RemoteAttempts>(RemoteAttempts{AsynchronousAttemptsOf(*database)});
    held.attempts_->should_rerun = false;
    held.step_->transaction = std::make_shared<Lazy<Transaction>>(
        [attempts = held.attempts_] { return attempts->policy->Begin(); });
    held.step_->transaction->Get();
    held.holds_keys_ = held.attempts_->policy->AwaitedKeys() != nullptr;
  } else {
    held.step_->transaction =
        OpenBeforeWrites(env, *queues, [database] { return database->Begin(); });
  }
  held.queue_->SetDefaultLimit([queues, attempts = held.holds_keys_
                                                       ? held.attempts_
                                                       : nullptr]() -> std::shared_ptr<TaskLimit> {
    if (const KeySet* const keys = attempts ? attempts->policy->AwaitedKeys() : nullptr) {
      return std::make_shared<HoldRequest>(queues->hold_requests, *keys);
    }
    return queues->transaction_calls;
  });
  held.is_attempt_ = is_attempt;
  held.queues_ = std::move(queues);
  return object;
}

void HeldTransaction::CheckActive() const { CheckOpen(Env(), &step_, "FIRN_TRANSACTION_NOT_OPEN"); }

std::shared_ptr<HeldTransaction::Step> HeldTransaction::CurrentStep() {
  CheckActive();
  if (!unapplied_.empty()) {
    step_ = std::make_shared<Step>(Step{step_->transaction, std::exchange(unapplied_, {})});
  }
  return step_;
}

Napi::Value HeldTransaction::AddRead(Task task) {
  has_reads_ = true;
  return queue_->AddTask(Env(), std::move(task));
}

// Resolves once the transaction has its snapshot. If that has failed, so do its reads.
Napi::Value HeldTransaction::AwaitStart(const Napi::CallbackInfo& /*info*/) {
  CheckActive();
  const auto start = [transaction = step_->transaction] {
    transaction->Get();
    return Result<void>();
  };
  return queue_->Add(Env(), start);
}

Napi::Value HeldTransaction::ReadMany(const Napi::CallbackInfo& info, bool skips_values) {
  const std::shared_ptr<Database>& keyspace = HeldKeyspace::Of(info[0]);
  std::vector<std::string> keys = KeysOf(info[1]);
  const std::shared_ptr<Step> step = CurrentStep();
  auto fetch = [keyspace, step, skips_values](ReadRequest::Keys all) {
    Transaction& transaction = step->Enter().For(*keyspace);
    if (!skips_values) {
      return transaction.MultiGet(all);
    }
    return keyspace->is_remote() ? FindRemoteKeys(transaction, all) : FindEach(transaction, all);
  };
  return AddRead(ReadTask({keyspace.get(), step, skips_values, std::move(keys), std::move(fetch)},
                          info[2].ToBoolean()));
}

Napi::Value HeldTransaction::GetMany(const Napi::CallbackInfo& info) {  // keyspace, keys, as text
  return ReadMany(info, false);
}

Napi::Value HeldTransaction::HasMany(const Napi::CallbackInfo& info) {  // keyspace, keys
  return ReadMany(info, true);
}

Napi::Value HeldTransaction::NewScan(const Napi::CallbackInfo& info) {  // keyspace, options
  // abstract-level creates an iterator late if its sublevel is opening, and expects no exception.
  if (step_ == nullptr) {
    return Scan::New(Env());
  }
  const std::shared_ptr<Database>& keyspace = HeldKeyspace::Of(info[0]);
  const auto state = std::make_shared<ScanState>(info[1].As<Napi::Object>());
  has_scans_ = true;
  state->iterator = std::make_shared<Lazy<Result<Iterator>>>(
      [keyspace, step = CurrentStep(), options = state->options] {
        return CheckOpened(step->Enter().For(*keyspace).NewIterator(options));
      });
  AddRead({.run = [iterator = state->iterator] {
    static_cast<void>(iterator->Get());  // The first step reports a failure.
    return Result<void>();
  }});
  return Scan::New(Env(), state, queue_);
}

void HeldTransaction::Write(const Napi::CallbackInfo& info) {  // See OperationsOf; keyspace
  CheckActive();
  for (Operation& operation : OperationsOf(info, HeldKeyspace::Of(info[3]))) {
    has_writes_ = true;
    unapplied_.push_back(std::move(operation));
  }
}

void HeldTransaction::Clear(const Napi::CallbackInfo& info) {  // keyspace, options
  CheckActive();
  if (const ScanOptions range = RangeOf(info[1].As<Napi::Object>()); !IsEmptyRange(range)) {
    has_writes_ = true;
    unapplied_.push_back(
        {HeldKeyspace::Of(info[0]), Operation::Kind::kDeleteRange, range.lower, range.upper});
  }
}

// A transaction that has read nothing cannot conflict, so it is combined with other writes.
Task HeldTransaction::NewCommit(bool sync) {
  CheckActive();
  if (has_writes_ && !has_reads_) {
    return WriteTask(std::exchange(unapplied_, {}), sync);
  }
  return {.run = [step = CurrentStep(), attempts = attempts_, sync] {
    Transaction transaction = std::move(step->Enter());  // Frees it on this thread.
    const WriteOptions options = WriteOptionsOf(sync);
    return EndAttempt(
        attempts.get(), transaction,
        attempts ? attempts->policy->Commit(transaction, options) : transaction.Commit(options));
  }};
}

// The commits of `transact` that follow reads have no order among each other, because reads end in
// any order. They run side by side where that shares syncs or round trips.
Napi::Value HeldTransaction::Commit(const Napi::CallbackInfo& info) {  // sync, passes the queue
  const bool sync = info[0].ToBoolean();
  Task commit = NewCommit(sync);
  step_ = nullptr;
  if (!has_writes_) {
    commit.limit = queues_->transaction_calls;
    return queue_->AddTask(Env(), std::move(commit));
  }
  if (info[1].ToBoolean() || (has_reads_ && holds_keys_)) {
    commit.limit = queues_->holder_commits;
    return queues_->AddWriteTo(*queue_, Env(), std::move(commit), nullptr);
  }
  if (has_reads_ && attempts_) {  // In the write queue, it would make all writes wait for a hold.
    commit.limit = queues_->optimistic_commits;
    return queues_->AddWriteTo(*queue_, Env(), std::move(commit), queues_->writes.get());
  }
  commit.is_concurrent = has_reads_ && is_attempt_ && (sync || queues_->syncs_each_write);
  const Napi::Value committed = queues_->AddWrite(Env(), std::move(commit), queue_.get());
  if (has_scans_) {  // An iterator must not record its reads while the commit checks them.
    queue_->AddTask(Env(), {.run = [] { return Result<void>(); }}, {queues_->writes.get()});
  }
  return committed;
}

// Resolves once the pending reads have finished and the snapshot is released.
Napi::Value HeldTransaction::Discard(const Napi::CallbackInfo& /*info*/) {
  unapplied_.clear();
  const auto discard = [step = std::exchange(step_, {}), attempts = attempts_] {
    if (step != nullptr) {
      Transaction transaction = std::move(step->transaction->Get());
      static_cast<void>(EndAttempt(attempts.get(), transaction,
                                   Error{ErrorCode::kInvalidArgument, "the body has failed"}));
    }
    return Result<void>();
  };
  return queue_->AddTask(Env(), {.run = discard, .limit = queues_->transaction_calls});
}

// Call it once the commit or the discard has settled.
Napi::Value HeldTransaction::ShouldRerun(const Napi::CallbackInfo& /*info*/) {
  return Napi::Boolean::New(Env(), attempts_ && attempts_->should_rerun);
}

}  // namespace firn::node
