// SPDX-License-Identifier: Apache-2.0
#include "transaction.h"

#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "classes.h"
#include "keyspace.h"
#include "operation.h"
#include "scan.h"
#include "values.h"

namespace firn::node {

Napi::Function HeldTransaction::Define(Napi::Env env) {
  using Self = HeldTransaction;
  return DefineClass(
      env, "Transaction",
      {InstanceMethod<&Self::GetMany>("getMany"), InstanceMethod<&Self::HasMany>("hasMany"),
       InstanceMethod<&Self::NewScan>("scan"), InstanceMethod<&Self::Write>("write"),
       InstanceMethod<&Self::Clear>("clear"), InstanceMethod<&Self::Commit>("commit"),
       InstanceMethod<&Self::Discard>("discard")});
}

Napi::Object HeldTransaction::New(Napi::Env env, const Database& database,
                                  std::shared_ptr<WorkQueue> commits) {
  const Napi::Object object = Classes::Of(env).transaction.New({});
  HeldTransaction& held = *Unwrap(object);
  held.transaction_ = std::make_shared<Transaction>(database.Begin());
  held.commits_ = std::move(commits);
  return object;
}

void HeldTransaction::CheckActive() const {
  CheckOpen(Env(), &transaction_, "FIRN_TRANSACTION_NOT_OPEN");
}

template <typename Work>
auto HeldTransaction::AfterWrites(Work work) {
  CheckActive();
  return
      [transaction = transaction_, writes = std::exchange(unapplied_, {}), work = std::move(work)] {
        for (const auto& write : writes) {
          write(*transaction);
        }
        return work(*transaction);
      };
}

// `read` is Transaction::Get or Transaction::Contains.
template <typename Read, typename Convert>
Napi::Value HeldTransaction::ReadMany(const Napi::CallbackInfo& info, Read read, Convert convert) {
  using Answer = std::invoke_result_t<Read, Transaction&, std::string_view>;
  using Answers = std::vector<std::remove_cvref_t<decltype(std::declval<Answer>().value())>>;
  auto read_all = [read, keyspace = HeldKeyspace::Of(info[0]),
                   keys = KeysOf(info[1])](Transaction& transaction) -> Result<Answers> {
    transaction.For(*keyspace);
    Answers answers;
    for (const std::string& key : keys) {
      Answer answer = std::invoke(read, transaction, key);
      if (!answer) {
        return std::move(answer).error();
      }
      answers.push_back(*std::move(answer));
    }
    return answers;
  };
  return queue_->AddWithValue(
      Env(), AfterWrites(std::move(read_all)),
      [convert](Napi::Env env, const Answers& answers) { return ArrayOf(env, answers, convert); });
}

Napi::Value HeldTransaction::GetMany(const Napi::CallbackInfo& info) {  // keyspace, keys, as text
  return ReadMany(info, &Transaction::Get, ValueConverter(info[2].ToBoolean()));
}

Napi::Value HeldTransaction::HasMany(const Napi::CallbackInfo& info) {  // keyspace, keys
  return ReadMany(info, &Transaction::Contains, [](Napi::Env, bool found) { return found; });
}

Napi::Value HeldTransaction::NewScan(const Napi::CallbackInfo& info) {  // keyspace, options
  // abstract-level creates an iterator late if its sublevel is opening, and expects no exception.
  if (transaction_ == nullptr) {
    return Scan::New(Env());
  }
  const auto state = std::make_shared<ScanState>(info[1].As<Napi::Object>());
  queue_->Add(Env(),
              AfterWrites([keyspace = HeldKeyspace::Of(info[0]), state](Transaction& transaction) {
                state->iterator = transaction.For(*keyspace).NewIterator(state->options);
                return Result<void>();
              }));
  return Scan::New(Env(), state, queue_);
}

void HeldTransaction::Write(const Napi::CallbackInfo& info) {  // See ForEachOperation; keyspace
  CheckActive();
  const std::shared_ptr<Database>& own = HeldKeyspace::Of(info[3]);
  ForEachOperation(info, [&](Operation operation) {
    if (operation.keyspace == nullptr) {
      operation.keyspace = own;
    }
    has_writes_ = true;
    unapplied_.emplace_back([write = std::move(operation)](Transaction& transaction) {
      transaction.For(*write.keyspace).SetWriteOptions({.expire_after = write.expire_after});
      write.value ? transaction.Put(write.key, *write.value) : transaction.Delete(write.key);
    });
  });
}

void HeldTransaction::Clear(const Napi::CallbackInfo& info) {  // keyspace, options
  CheckActive();
  if (const ScanOptions range = RangeOf(info[1].As<Napi::Object>()); !IsEmptyRange(range)) {
    has_writes_ = true;
    unapplied_.emplace_back(
        [keyspace = HeldKeyspace::Of(info[0]), range](Transaction& transaction) {
          transaction.For(*keyspace).DeleteRange(range.lower, range.upper);
        });
  }
}

Napi::Value HeldTransaction::Commit(const Napi::CallbackInfo& info) {  // sync
  auto commit = AfterWrites([options = WriteOptionsOf(info[0])](Transaction& transaction) {
    return Transaction(std::move(transaction)).Commit(options);  // Frees it on this thread.
  });
  transaction_ = nullptr;
  return has_writes_ && commits_ ? commits_->AddAfter(Env(), *queue_, std::move(commit))
                                 : queue_->Add(Env(), std::move(commit));
}

// Resolves once the pending reads have finished and the snapshot is released.
Napi::Value HeldTransaction::Discard(const Napi::CallbackInfo& /*info*/) {
  unapplied_.clear();
  return queue_->Add(Env(), [transaction = std::exchange(transaction_, {})]() mutable {
    transaction = nullptr;
    return Result<void>();
  });
}

}  // namespace firn::node
