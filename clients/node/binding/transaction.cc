// SPDX-License-Identifier: Apache-2.0
#include "transaction.h"

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "classes.h"
#include "db/database_handle.h"
#include "db/remote/spans.h"
#include "keyspace.h"
#include "scan.h"
#include "values.h"

namespace firn::node {
namespace {

Error BodyFailure() { return {ErrorCode::kInvalidArgument, "the body has failed"}; }

SharedAttempts NewAttempts(const async::Loop& loop, const async::Handle& database) {
  auto attempts = std::make_shared<Attempts>(Attempts{database});
  if (database->is_remote()) {
    attempts->remote = std::make_shared<async::Attempts>(loop, database);
  } else {
    attempts->local = AsynchronousAttemptsOf(*database);
  }
  return attempts;
}

Task<void> AwaitVerdict(Task<async::Attempts::Verdict> end, SharedAttempts attempts,
                        std::shared_ptr<SharedAttempts> rerun) {
  FIRN_CO_TRY_ASSIGN(const async::Attempts::Verdict verdict, co_await end);
  if (verdict.runs_again) {
    *rerun = std::move(attempts);
  }
  co_return !verdict.outcome && verdict.outcome.error() == BodyFailure() ? Result<void>()
                                                                         : verdict.outcome;
}

Result<void> CommitLocally(Transaction transaction, const WriteOptions& options,
                           const SharedAttempts& attempts, SharedAttempts& rerun) {
  if (attempts == nullptr) {
    return transaction.Commit(options);
  }
  Result<void> outcome = attempts->local->Commit(transaction, options);
  if (attempts->local->EndAttempt(transaction, outcome)) {
    rerun = attempts;
  }
  return outcome;
}

// Each element has the name of a keyspace, and the bounds of a range.
Napi::Array RangesOf(Napi::Env env, const KeySet& keys,
                     const remote::KeyspacesByNumber& keyspaces) {
  const Napi::Array ranges = Napi::Array::New(env);
  for (const auto& [number, keyspace] : keyspaces) {
    for (const ScanBounds& bounds : remote::RangesOf(keyspace, keys)) {
      const Napi::Object range = Napi::Object::New(env);
      range.Set("keyspace", ValueOf(env, remote::IdOf(keyspace).name, false));
      range.Set("gte", ValueOf(env, bounds.lower, false));
      range.Set("lt", ValueConverter(false)(env, bounds.upper));
      ranges.Set(ranges.Length(), range);
    }
  }
  return ranges;
}

}  // namespace

Napi::Function HeldTransaction::Define(Napi::Env env) {
  using Self = HeldTransaction;
  return DefineClass(
      env, "Transaction",
      {InstanceMethod<&Self::GetMany>("getMany"), InstanceMethod<&Self::HasMany>("hasMany"),
       InstanceMethod<&Self::NewScan>("scan"), InstanceMethod<&Self::Write>("write"),
       InstanceMethod<&Self::Clear>("clear"), InstanceMethod<&Self::Commit>("commit"),
       InstanceMethod<&Self::Discard>("discard"), InstanceMethod<&Self::AwaitStart>("started"),
       InstanceMethod<&Self::DescribeRerun>("rerun")});
}

Napi::Object HeldTransaction::New(const Napi::CallbackInfo& info, const async::Handle& database,
                                  std::shared_ptr<const Queues> queues) {
  const Classes& classes = Classes::Of(info.Env());
  const Napi::Object object = classes.transaction.New({});
  HeldTransaction& held = *Unwrap(object);
  if (info[1].IsObject()) {
    held.attempts_ = std::exchange(*Unwrap(info[1].As<Napi::Object>())->rerun_, {});
  }
  // The database may have been opened again since the previous attempt.
  const bool is_first = !held.attempts_ || held.attempts_->database != database;
  if (info[0].ToBoolean() && is_first) {
    held.attempts_ = NewAttempts(*classes.dispatcher->loop(), database);
  }
  if (held.attempts_ == nullptr) {
    held.source_ = std::make_shared<async::TransactionSource>(*database);
  } else if (queues->is_remote) {
    if (info[2].ToBoolean()) {
      held.attempts_->remote->AvoidTentativeReads();
    } else {
      held.is_tentative_ = is_first && queues->has_mirror();
    }
    held.source_ = held.attempts_->remote->Begin();
    held.holds_keys_ = held.attempts_->remote->body()->remote_hold != nullptr;
  } else {
    held.source_ = std::make_shared<async::TransactionSource>(held.attempts_->local->Begin(),
                                                              /*is_remote=*/false, nullptr);
  }
  held.source_->KeepCursorsAfterEnd();
  held.queue_ = queues->NewQueue(SIZE_MAX, JobKind::kWrite);
  held.reads_ = held.holds_keys_ ? queues->holders_reads : queues->steps;
  held.reads_ = queues->is_remote ? held.reads_ : held.queue_;
  held.queues_ = std::move(queues);
  return object;
}

void HeldTransaction::CheckActive() const {
  CheckOpen(Env(), &source_, "FIRN_TRANSACTION_NOT_OPEN");
}

async::TransactionSource& HeldTransaction::Flush() {
  CheckActive();
  if (!unapplied_.empty()) {
    static_cast<void>(source_->Write([writes = std::exchange(unapplied_, {})](Transaction& own) {
      for (const Operation& write : writes) {
        ApplyOperation(write, own);
      }
    }));
  }
  return *source_;
}

// Fixes the state of an explicit transaction on a cluster. If that fails, so do its reads.
Napi::Value HeldTransaction::AwaitStart(const Napi::CallbackInfo& /*info*/) {
  return queues_->opens->Add(Env(), {.task = Flush().Open()});
}

async::Handle HeldTransaction::ToRead(const Napi::Value& keyspace) {
  async::Handle handle = HeldKeyspace::Of(keyspace);
  has_reads_ = true;
  if (attempts_ != nullptr && attempts_->local != nullptr) {
    const Keyspaces::Reference& own = internal::DatabaseHandle::Of(*handle).keyspace();
    attempts_->read_keyspaces.try_emplace(remote::IdOf(own).number, own);
  }
  return handle;
}

Napi::Value HeldTransaction::ReadMany(const Napi::CallbackInfo& info, ReadMode mode) {
  async::KeyRead read{ToRead(info[0]), KeysOf(info[1]), mode};
  Work work =
      WorkWithValue(Flush().MultiGet(std::move(read)), ValuesConverter(mode, info[2].ToBoolean()));
  work.token = read_token_;
  return reads_->Add(Env(), std::move(work));
}

Napi::Value HeldTransaction::GetMany(const Napi::CallbackInfo& info) {  // keyspace, keys, as text
  return ReadMany(info, ReadMode::kValues);
}

Napi::Value HeldTransaction::HasMany(const Napi::CallbackInfo& info) {  // keyspace, keys
  return ReadMany(info, ReadMode::kKeysOnly);
}

Napi::Value HeldTransaction::NewScan(const Napi::CallbackInfo& info) {  // keyspace, options
  // abstract-level creates an iterator late if its sublevel is opening, and expects no exception.
  if (source_ == nullptr) {
    return Scan::NewClosed(Env());
  }
  has_scans_ = true;
  return Scan::New(
      info[1].As<Napi::Object>(),
      {.source = Flush(), .keyspace = ToRead(info[0]), .steps = reads_, .token = read_token_});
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

// The source's tasks must start in the order of their calls, and only this queue delays a read.
WorkQueue* HeldTransaction::PendingReads() const {
  return reads_ == queues_->steps && read_token_.use_count() > 1 ? reads_.get() : nullptr;
}

// Commits unless the body has failed. In a directory, it must have nothing to write.
Task<void> HeldTransaction::End(Result<void> body, const WriteOptions& options) {
  const std::shared_ptr<async::TransactionSource> source = std::exchange(source_, {});
  if (const SharedAttempts attempts = std::exchange(attempts_, {}); attempts && attempts->remote) {
    return AwaitVerdict(attempts->remote->End(std::move(body), options), attempts, rerun_);
  }
  return body ? source->Commit(options)
              : source->End<void>([](Transaction&) { return ReadyTask<void>({}); });
}

// A validation is a read, which a close cancels if the cluster is silent.
Napi::Value HeldTransaction::AddEndWithoutWrites(Work end) {
  return is_tentative_ && has_reads_ ? reads_->Add(Env(), std::move(end))
                                     : queue_->Add(Env(), std::move(end), {PendingReads()});
}

// A transaction that has read nothing cannot conflict, so it is combined with other writes. Other
// commits of a directory block, so that neighbours in the write queue can share a thread.
Work HeldTransaction::NewCommit(std::optional<Durability> durability) {
  CheckActive();
  if (has_writes_ && !has_reads_) {
    source_ = nullptr;
    attempts_ = nullptr;
    return WriteWork(std::exchange(unapplied_, {}), durability);
  }
  Flush();
  const WriteOptions options{.durability = durability};
  if (queues_->is_remote || !has_writes_) {
    return {.task = End({}, options), .starts_next_turn = true};
  }
  const auto ended = std::make_shared<std::optional<Transaction>>();
  queue_->Post(Env(), {.task = std::exchange(source_, {})->End<void>([ended](Transaction& own) {
                 ended->emplace(std::move(own));
                 return ReadyTask<void>({});
               })});
  return {.run = [ended, options, attempts = std::exchange(attempts_, {}), rerun = rerun_] {
    return CommitLocally(*std::exchange(*ended, {}), options, attempts, *rerun);
  }};
}

// The commits of `transact` that follow reads have no order among each other, because reads end in
// any order. They run side by side where that shares syncs or round trips.
Napi::Value HeldTransaction::Commit(const Napi::CallbackInfo& info) {  // sync, passes the queue
  const std::optional<Durability> durability = DurabilityOf(info[0]);
  const bool is_unordered = has_reads_ && attempts_ != nullptr;
  Work commit = NewCommit(durability);
  WorkQueue* const reads = queues_->is_remote ? PendingReads() : queue_.get();
  if (!has_writes_) {
    return AddEndWithoutWrites(std::move(commit));
  }
  Napi::Value committed;
  if (info[1].ToBoolean() || (has_reads_ && holds_keys_)) {
    committed = queues_->AddWriteTo(*queue_, Env(), std::move(commit), reads);
  } else if (is_unordered && queues_->is_remote) {
    // In the write queue, it would make all writes wait for a hold.
    committed =
        queues_->AddWriteTo(*queue_, Env(), std::move(commit), reads, queues_->writes.get());
  } else {
    commit.is_concurrent = is_unordered && queues_->Syncs(durability);
    committed = queues_->AddWrite(Env(), std::move(commit), reads);
  }
  if (has_scans_ && !queues_->is_remote) {
    // An iterator must not record its reads while the commit checks them.
    WorkQueue* const other = info[1].ToBoolean() ? queue_.get() : queues_->writes.get();
    queue_->Add(Env(), {.task = ReadyTask<void>({})}, {other});
  }
  return committed;
}

// Settles once the pending reads have finished and the snapshot is released. It rejects if reads
// from a mirror are stale, or cannot be validated.
Napi::Value HeldTransaction::Discard(const Napi::CallbackInfo& /*info*/) {
  if (source_ == nullptr) {
    return queue_->Add(Env(), {.task = ReadyTask<void>({})});
  }
  unapplied_.clear();
  return AddEndWithoutWrites({.task = End(BodyFailure(), {}), .starts_next_turn = true});
}

// Call it once the commit or the discard has settled. Returns undefined unless the body must run
// again. In a directory, the result has the limit of a hold, and its reads if the library plans
// one.
Napi::Value HeldTransaction::DescribeRerun(const Napi::CallbackInfo& /*info*/) {
  if (*rerun_ == nullptr) {
    return Env().Undefined();
  }
  const Napi::Object plan = Napi::Object::New(Env());
  if (const TransactionAttempts* const local = (*rerun_)->local.get()) {
    plan.Set("limit", std::chrono::duration<double, std::milli>(local->hold_limit()).count());
    if (const Footprint* const keys = local->keys_to_hold()) {
      plan.Set("reads", RangesOf(Env(), keys->reads, (*rerun_)->read_keyspaces));
    }
  }
  return plan;
}

}  // namespace firn::node
